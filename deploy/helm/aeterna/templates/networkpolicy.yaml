{{- if dig "networkPolicy" "enabled" true .Values.AsMap }}
# Only nodes may reach the gRPC and gossip ports.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "aeterna.name" . }}
  labels: {{- include "aeterna.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "aeterna.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: api
    - ports:
        - port: operations
      {{- with (.Values.networkPolicy).metricsFrom }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    - from:
        - podSelector:
            matchLabels: {{- include "aeterna.selector" . | nindent 14 }}
      ports:
        - port: grpc
        - port: gossip
          protocol: UDP
    {{- with (.Values.networkPolicy).extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
