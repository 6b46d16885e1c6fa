{{- with .Values.ingress }}
{{- if .enabled }}
{{- $name := include "aeterna.name" $ }}
{{- $annotations := dict }}
{{- if .clusterIssuer }}
{{- $_ := set $annotations "cert-manager.io/cluster-issuer" .clusterIssuer }}
{{- end }}
{{- /* The default class may be NGINX, too. */}}
{{- if or (not .className) (contains "nginx" .className) }}
{{- /* Search results are streamed, so they must not be buffered. */}}
{{- $_ := set $annotations "nginx.ingress.kubernetes.io/proxy-buffering" "off" }}
{{- $_ := set $annotations "nginx.ingress.kubernetes.io/proxy-read-timeout" "600" }}
{{- /* GitHub's webhook payloads have up to 25 MB, and more if form-encoded. NGINX's default limit is 1 MB. */}}
{{- $_ := set $annotations "nginx.ingress.kubernetes.io/proxy-body-size" "64m" }}
{{- if .affinity }}
{{- $_ := set $annotations "nginx.ingress.kubernetes.io/upstream-hash-by" "$http_x_repo_id" }}
{{- end }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  labels: {{- include "aeterna.labels" $ | nindent 4 }}
  {{- with mergeOverwrite $annotations (.annotations | default dict) }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .className }}
  ingressClassName: {{ . }}
  {{- end }}
  tls:
    - hosts: [{{ required "ingress.host is needed: the name of the server" .host | quote }}]
      secretName: {{ .tlsSecret }}
  rules:
    - host: {{ .host | quote }}
      http:
        paths:
          - path: {{ .path | default "/" }}
            pathType: Prefix
            backend:
              service:
                name: {{ $name }}
                port:
                  number: {{ $.Values.service.port }}
{{- end }}
{{- end }}
