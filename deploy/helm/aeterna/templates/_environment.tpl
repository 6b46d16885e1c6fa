{{/* Environment variables of the server. Takes .root, and .cluster, which is false for a standalone server. */}}
{{- define "aeterna.environment" -}}
{{- $name := include "aeterna.name" .root -}}
{{- with .root -}}
{{- if $.cluster -}}
{{ include "aeterna.clusterEnvironment" . }}
{{- else -}}
# A cluster encrypts with the same key, so the secrets of webhooks survive an import.
- name: AETERNA_CREDENTIALS_KEY_FILE
  value: /etc/aeterna/key
{{- end }}
- name: AETERNA_ADMIN_TOKEN_FILE
  value: /etc/aeterna/token
# For commands that are run in the pod.
- name: AETERNA_TOKEN
  valueFrom:
    secretKeyRef:
      name: {{ .Values.existingSecret | default $name }}
      key: token
- name: AETERNA_LISTEN
  value: 0.0.0.0:8080
- name: AETERNA_OPERATIONS_LISTEN
  value: 0.0.0.0:8083
- name: AETERNA_HTTP_SHUTDOWN_TIMEOUT_SECONDS
  value: {{ .Values.shutdownSeconds | quote }}
# The ingress or the Gateway terminates TLS.
- name: AETERNA_HTTP_BEHIND_PROXY
  value: "true"
{{- with include "aeterna.publicUrl" . }}
- name: AETERNA_HTTP_PUBLIC_URL
  value: {{ . }}
{{- end }}
{{- with .Values.openid }}
{{- if .issuer }}
- name: AETERNA_OPENID_ISSUER
  value: {{ .issuer | quote }}
- name: AETERNA_OPENID_CLIENT_ID
  value: {{ .clientId | quote }}
{{- if .existingSecret }}
- name: AETERNA_OPENID_CLIENT_SECRET_FILE
  value: /etc/aeterna/client-secret
{{- end }}
{{- end }}
{{- end }}
{{- with .Values.github }}
{{- if .clientId }}
- name: AETERNA_GITHUB_CLIENT_ID
  value: {{ .clientId | quote }}
- name: AETERNA_GITHUB_CLIENT_SECRET_FILE
  value: /etc/aeterna/github-client-secret
- name: AETERNA_GITHUB_ORGANIZATIONS
  value: {{ join "," .organizations | quote }}
{{- end }}
{{- end }}
{{- with .Values.redis.existingSecret }}
- name: REDIS_URL
  valueFrom:
    secretKeyRef:
      name: {{ . }}
      key: {{ $.root.Values.redis.secretKey }}
{{- end }}
{{- if (.Values.smtp).existingSecret }}
- name: AETERNA_SMTP_PASSWORD_FILE
  value: /etc/aeterna/smtp-password
{{- end }}
{{- range $key, $secret := .Values.secretSettings }}
{{- with include "aeterna.secretVariable" $key }}
- name: {{ . }}
  valueFrom:
    secretKeyRef: {{- toYaml $secret | nindent 6 }}
{{- end }}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}
{{- end }}

{{/* The server prefers the files of Secrets, and reads them again. The variables serve images up to 0.5.0. */}}
{{- define "aeterna.clusterEnvironment" -}}
{{- $name := include "aeterna.name" . -}}
- name: SHARD_ID
  valueFrom:
    fieldRef:
      fieldPath: metadata.name
- name: POD_IP
  valueFrom:
    fieldRef:
      fieldPath: status.podIP
# Kubernetes 1.35 and later copy the node's zone label to its pods.
- name: AETERNA_CLUSTER_ZONE
  valueFrom:
    fieldRef:
      fieldPath: metadata.labels['topology.kubernetes.io/zone']
- name: AETERNA_CLUSTER_MACHINE
  valueFrom:
    fieldRef:
      fieldPath: spec.nodeName
- name: AETERNA_CLUSTER_JOIN
  value: {{ $name }}-nodes:8082
- name: AETERNA_CLUSTER_KEY_FILE
  value: /etc/aeterna/key
- name: DATABASE_URL
  valueFrom:
    secretKeyRef:
      name: {{ required "database.existingSecret is required: the Secret with the URL of the PostgreSQL database. For one pod without a database, set standalone=true" .Values.database.existingSecret }}
      key: {{ .Values.database.secretKey }}
{{- /* A file must not take precedence over a value with which the operator has replaced the Secret's. */}}
{{- $own := list (include "aeterna.settings" . | fromYamlArray) .Values.extraArgs .Values.extraEnv | toJson }}
{{- if not (regexMatch `["=]database_url=|"name":"DATABASE_URL(_FILE)?"` $own) }}
- name: DATABASE_URL_FILE
  value: /etc/aeterna/database-url
{{- end }}
{{- if and .Values.coldStorage.existingSecret (not (regexMatch `"name":"(AWS_ACCESS_KEY_ID|AWS_SECRET_ACCESS_KEY|GOOGLE_SERVICE_ACCOUNT_KEY|AZURE_STORAGE_ACCOUNT_KEY|COLD_STORAGE_KEYS_FOLDER)"` $own)) }}
- name: COLD_STORAGE_KEYS_FOLDER
  value: /etc/aeterna-bucket
{{- end }}
- name: COLD_STORAGE_PROVIDER
  value: {{ .Values.coldStorage.provider }}
- name: COLD_STORAGE_BUCKET
  value: {{ required "coldStorage.bucket is required: the bucket of all nodes" .Values.coldStorage.bucket | quote }}
{{- if eq .Values.coldStorage.provider "azure" }}
- name: COLD_STORAGE_ACCOUNT
  value: {{ required "coldStorage.account is required on Azure: the storage account with the container" .Values.coldStorage.account | quote }}
{{- end }}
{{- range $key := list "prefix" "region" "endpoint" }}
{{- with get $.Values.coldStorage $key }}
- name: COLD_STORAGE_{{ upper $key }}
  value: {{ . | quote }}
{{- end }}
{{- end }}
{{- end }}
