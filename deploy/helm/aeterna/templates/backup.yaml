{{- if and .Values.backup.enabled (not .Values.importStandalone) }}
{{- $server := include "aeterna.name" . }}
{{- $name := printf "%s-backup" $server }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "aeterna.labels" . | nindent 4 }}
data:
  {{- range list "aeterna-bucket" "aeterna-drill" }}
  {{ . }}: {{- $.Files.Get (printf "files/%s" .) | toYaml | indent 2 }}
  {{- end }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}
  labels: {{- include "aeterna.labels" . | nindent 4 }}
spec: {{- include "aeterna.backupClaim" (dict "root" . "size" .Values.backup.size) | nindent 2 }}
---
{{ include "aeterna.backupJob" (dict
  "root" .
  "name" $name
  "schedule" .Values.backup.schedule
  "retries" 3
  "command" (list "sh" "/scripts/aeterna-bucket")
  "args" (list "backup")
  "folder" (dict "persistentVolumeClaim" (dict "claimName" $name))
) }}
{{- if .Values.backup.drill.enabled }}
{{- $claim := include "aeterna.backupClaim" (dict "root" . "size" .Values.backup.drill.size) | fromYaml }}
{{- $keys := .Values.existingSecret | default $server }}
---
{{ include "aeterna.backupJob" (dict
  "root" .
  "name" (printf "%s-drill" $server)
  "schedule" .Values.backup.drill.schedule
  "retries" 1
  "command" (list "sh" "-c")
  "args" (list "/scripts/aeterna-drill && /scripts/aeterna-bucket record drill")
  "folder" (dict "ephemeral" (dict "volumeClaimTemplate" (dict "spec" $claim)))
  "env" (list
    (dict "name" "DRILL_FOLDER" "value" "/backup")
    (dict "name" "AETERNA_SERVER" "value" (printf "http://%s:%v" $server .Values.service.port))
    (dict "name" "AETERNA_TOKEN" "valueFrom" (dict "secretKeyRef" (dict "name" $keys "key" "token")))
  )
) }}
{{- end }}
{{- end }}
