{{/* The fields that the containers of the server and of the import share. Takes .root and .cluster. */}}
{{- define "aeterna.container" -}}
{{- with .root -}}
image: "{{ .Values.image.repository }}{{ with .Values.image.digest }}@{{ . }}{{ else }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ end }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
env: {{- include "aeterna.environment" $ | nindent 2 }}
{{- $sources := .Values.extraEnvFrom | default list }}
{{- with .Values.coldStorage.existingSecret }}
{{- $sources = prepend $sources (dict "secretRef" (dict "name" .)) }}
{{- end }}
{{- with $sources }}
envFrom: {{- toYaml . | nindent 2 }}
{{- end }}
resources: {{- toYaml .Values.resources | nindent 2 }}
securityContext: {{- include "aeterna.securityContext" . | nindent 2 }}
{{- /* Secrets have no subPath, with which the kubelet would not update them. */}}
volumeMounts:
  - name: data
    mountPath: /data
  - name: tmp
    mountPath: /tmp
  - name: secrets
    mountPath: /etc/aeterna
    readOnly: true
  {{- if .Values.coldStorage.existingSecret }}
  - name: bucket-keys
    mountPath: /etc/aeterna-bucket
    readOnly: true
  {{- end }}
  {{- with .Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The volumes of that container, except data. */}}
{{- define "aeterna.volumes" -}}
- name: tmp
  emptyDir: {}
- name: secrets
  projected:
    defaultMode: 0440
    sources:
      - secret:
          name: {{ .Values.existingSecret | default (include "aeterna.name" .) }}
          items:
            - key: key
              path: key
            - key: token
              path: token
      {{- with .Values.database.existingSecret }}
      - secret:
          name: {{ . }}
          items:
            - key: {{ $.Values.database.secretKey | quote }}
              path: database-url
      {{- end }}
      {{- with .Values.database.caKey }}
      - secret:
          name: {{ $.Values.database.existingSecret }}
          items:
            - key: {{ . | quote }}
              path: database-ca.pem
      {{- end }}
      {{- with .Values.openid.existingSecret }}
      - secret:
          name: {{ . }}
          items:
            - key: client-secret
              path: client-secret
      {{- end }}
      {{- if (.Values.github).clientId }}
      - secret:
          name: {{ required "github.existingSecret is required: the Secret with the app's client secret" .Values.github.existingSecret }}
          items:
            - key: client-secret
              path: github-client-secret
      {{- end }}
      {{- with (.Values.smtp).existingSecret }}
      - secret:
          name: {{ . }}
          items:
            - key: password
              path: smtp-password
      {{- end }}
      {{- range $key, $secret := .Values.secretSettings }}
      {{- if not (include "aeterna.secretVariable" $key) }}
      - secret:
          name: {{ $secret.name | quote }}
          items:
            - key: {{ $secret.key | quote }}
              path: settings/{{ $key }}
      {{- end }}
      {{- end }}
{{- with .Values.coldStorage.existingSecret }}
- name: bucket-keys
  secret:
    secretName: {{ . }}
    defaultMode: 0440
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}
