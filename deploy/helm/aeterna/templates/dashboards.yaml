{{- if (.Values.dashboards).enabled }}
{{- $dashboards := .Values.dashboards }}
{{- $labels := mergeOverwrite (include "aeterna.labels" . | fromYaml) ($dashboards.labels | default (dict "grafana_dashboard" "1")) }}
{{- range $path, $_ := .Files.Glob "files/dashboards/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "aeterna.name" $ }}-dashboard-{{ base $path | trimSuffix ".json" }}
  {{- with $dashboards.namespace }}
  namespace: {{ quote . }}
  {{- end }}
  labels: {{- toYaml $labels | nindent 4 }}
  {{- with $dashboards.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  {{- /* The sidecar writes the files of all ConfigMaps into one folder. */}}
  aeterna-{{ base $path }}: {{- $.Files.Get $path | toYaml | indent 2 }}
{{- end }}
{{- end }}
