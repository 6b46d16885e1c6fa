{{- if dig "podDisruptionBudget" "enabled" true .Values.AsMap }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "aeterna.name" . }}
  labels: {{- include "aeterna.labels" . | nindent 4 }}
spec:
  maxUnavailable: {{ dig "podDisruptionBudget" "maxUnavailable" 1 .Values.AsMap }}
  {{- with (.Values.podDisruptionBudget).unhealthyPodEvictionPolicy }}
  unhealthyPodEvictionPolicy: {{ . }}
  {{- end }}
  selector:
    matchLabels: {{- include "aeterna.selector" . | nindent 6 }}
{{- end }}
