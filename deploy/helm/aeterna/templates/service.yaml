{{- $name := include "aeterna.name" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "aeterna.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "aeterna.selector" . | nindent 4 }}
  ports:
    - name: http
      port: {{ .Values.service.port }}
      targetPort: api
---
# Nodes discover each other through this headless Service, so it includes pods that are not ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "aeterna.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "aeterna.selector" . | nindent 4 }}
  ports:
    - name: grpc
      port: 8081
      targetPort: grpc
      # By the port's name, a service mesh would parse and balance these calls. They are for one pod, and may use TLS.
      appProtocol: tcp
    - name: gossip
      port: 8082
      targetPort: gossip
      protocol: UDP
    - name: operations
      port: 8083
      targetPort: operations
