{{/* The spec of a PersistentVolumeClaim for backups. Takes .size and .root. */}}
{{- define "aeterna.backupClaim" -}}
accessModes: [ReadWriteOnce]
{{- with .root.Values.persistence.storageClass }}
storageClassName: {{ . }}
{{- end }}
resources:
  requests:
    storage: {{ .size }}
{{- end }}

{{/* A CronJob that runs a backup script from files/. Takes .root, .name, .schedule, .retries, .command, .args, the
volume .folder, and additional variables .env. */}}
{{- define "aeterna.backupJob" -}}
{{- $name := include "aeterna.name" .root }}
{{- with .root -}}
{{- $cold := .Values.coldStorage -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $.name }}
  labels: {{- include "aeterna.labels" . | nindent 4 }}
spec:
  schedule: {{ $.schedule | quote }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 3
  failedJobsHistoryLimit: 3
  jobTemplate:
    spec:
      backoffLimit: {{ $.retries }}
      template:
        metadata:
          labels: {{- include "aeterna.podLabels" . | nindent 12 }}
          {{- with .Values.backup.podAnnotations }}
          annotations: {{- toYaml . | nindent 12 }}
          {{- end }}
        spec:
          restartPolicy: Never
          {{- include "aeterna.podFields" . | nindent 10 }}
          containers:
            - name: backup
              image: {{ required "backup.image is required: an image with rclone and restic" .Values.backup.image | quote }}
              terminationMessagePolicy: FallbackToLogsOnError
              command: {{- toJson $.command | nindent 16 }}
              args: {{- toJson $.args | nindent 16 }}
              env:
                - name: BUCKET
                  value: {{ printf "bucket:%s/%s" $cold.bucket $cold.prefix | trimSuffix "/" | quote }}
                - name: BACKUP_FOLDER
                  value: /backup/bucket
                - name: BACKUP_FILES
                  value: /etc/aeterna
                - name: XDG_CACHE_HOME
                  value: /backup/cache
                {{- with $.env }}
                {{- toYaml . | nindent 16 }}
                {{- end }}
                {{- if eq $cold.provider "gcs" }}
                - name: RCLONE_CONFIG_BUCKET_TYPE
                  value: google cloud storage
                # Buckets with uniform bucket-level access refuse per-object ACLs.
                - name: RCLONE_CONFIG_BUCKET_BUCKET_POLICY_ONLY
                  value: "true"
                {{- else if eq $cold.provider "azure" }}
                - name: RCLONE_CONFIG_BUCKET_TYPE
                  value: azureblob
                - name: RCLONE_CONFIG_BUCKET_ACCOUNT
                  value: {{ $cold.account | quote }}
                {{- with $cold.endpoint }}
                - name: RCLONE_CONFIG_BUCKET_ENDPOINT
                  value: {{ . | quote }}
                {{- end }}
                {{- else }}
                - name: RCLONE_CONFIG_BUCKET_TYPE
                  value: s3
                - name: RCLONE_CONFIG_BUCKET_PROVIDER
                  value: {{ ternary "Other" "AWS" (ne $cold.endpoint "") }}
                {{- range $key := list "region" "endpoint" }}
                {{- with get $cold $key }}
                - name: RCLONE_CONFIG_BUCKET_{{ upper $key }}
                  value: {{ . | quote }}
                {{- end }}
                {{- end }}
                {{- end }}
                {{- if not $cold.existingSecret }}
                - name: RCLONE_CONFIG_BUCKET_ENV_AUTH
                  value: "true"
                {{- else if eq $cold.provider "gcs" }}
                - name: RCLONE_CONFIG_BUCKET_SERVICE_ACCOUNT_CREDENTIALS
                  valueFrom:
                    secretKeyRef:
                      name: {{ $cold.existingSecret }}
                      key: GOOGLE_SERVICE_ACCOUNT_KEY
                {{- else if eq $cold.provider "azure" }}
                - name: RCLONE_CONFIG_BUCKET_KEY
                  valueFrom:
                    secretKeyRef:
                      name: {{ $cold.existingSecret }}
                      key: AZURE_STORAGE_ACCOUNT_KEY
                {{- else }}
                {{- range $key := list "ACCESS_KEY_ID" "SECRET_ACCESS_KEY" }}
                - name: RCLONE_CONFIG_BUCKET_{{ $key }}
                  valueFrom:
                    secretKeyRef:
                      name: {{ $cold.existingSecret }}
                      key: AWS_{{ $key }}
                {{- end }}
                {{- end }}
              envFrom:
                - secretRef:
                    name: {{ required "backup.existingSecret is required: the Secret with restic's repository and password" .Values.backup.existingSecret }}
              resources:
                {{- with .Values.backup.resources }}
                {{- toYaml . | nindent 16 }}
                {{- else }}
                requests:
                  cpu: 100m
                  memory: 256Mi
                limits:
                  memory: 2Gi
                {{- end }}
              securityContext: {{- include "aeterna.securityContext" . | nindent 16 }}
              volumeMounts:
                - name: backup
                  mountPath: /backup
                - name: tmp
                  mountPath: /tmp
                - name: scripts
                  mountPath: /scripts
                - name: secrets
                  mountPath: /etc/aeterna
                  readOnly: true
          volumes:
            - name: backup
              {{- toYaml $.folder | nindent 14 }}
            - name: tmp
              emptyDir: {}
            - name: scripts
              configMap:
                name: {{ $name }}-backup
                defaultMode: 0555
            - name: secrets
              secret:
                secretName: {{ .Values.existingSecret | default $name }}
                defaultMode: 0440
{{- end }}
{{- end }}
