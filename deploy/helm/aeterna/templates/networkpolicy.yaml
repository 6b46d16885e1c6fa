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
        - port: operations
    - from:
        - podSelector:
            matchLabels: {{- include "aeterna.selector" . | nindent 14 }}
      ports:
        - port: grpc
        - port: gossip
          protocol: UDP
