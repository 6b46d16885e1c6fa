{{- if not .Values.existingSecret }}
{{- $name := include "aeterna.name" . }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "aeterna.labels" . | nindent 4 }}
  annotations:
    # Keep the Secret, because credentials in the bucket are encrypted with the cluster key.
    helm.sh/resource-policy: keep
data:
  {{- range $key := list "key" "token" }}
  {{ $key }}: {{ include "aeterna.random" (dict "root" $ "name" $name "key" $key) }}
  {{- end }}
{{- end }}
