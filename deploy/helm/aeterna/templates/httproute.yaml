{{- with .Values.httpRoute }}
{{- if .enabled }}
{{- if not .parentRefs }}
{{- fail "httpRoute.parentRefs is required: the Gateway that receives the requests" }}
{{- end }}
{{- $name := include "aeterna.name" $ }}
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ $name }}
  labels: {{- include "aeterna.labels" $ | nindent 4 }}
  {{- with .annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  parentRefs: {{- toYaml .parentRefs | nindent 4 }}
  hostnames: {{- .hostnames | default (list $.Values.ingress.host) | toYaml | nindent 4 }}
  rules:
    - matches:
        - path:
            type: PathPrefix
            value: {{ .path | default "/" | quote }}
      backendRefs:
        - name: {{ $name }}
          port: {{ $.Values.service.port }}
      {{- with dig "timeout" "3600s" . }}
      timeouts:
        request: {{ . }}
      {{- end }}
{{- end }}
{{- end }}
