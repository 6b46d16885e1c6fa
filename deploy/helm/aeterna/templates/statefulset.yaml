{{- include "aeterna.checkClaims" . }}
{{- $name := include "aeterna.name" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "aeterna.labels" . | nindent 4 }}
  {{- with .Values.statefulSetAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with ternary (include "aeterna.autoscaled" .) (toString .Values.replicas) .Values.autoscaling.enabled }}
  replicas: {{ . }}
  {{- end }}
  serviceName: {{ $name }}-nodes
  # Pods start in parallel, because a node needs its peers to become ready. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  revisionHistoryLimit: {{ dig "revisionHistoryLimit" 10 .Values.AsMap }}
  {{- range $key := list "updateStrategy" "minReadySeconds" "persistentVolumeClaimRetentionPolicy" }}
  {{- with get $.Values $key }}
  {{- dict $key . | toYaml | nindent 2 }}
  {{- end }}
  {{- end }}
  selector:
    matchLabels: {{- include "aeterna.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "aeterna.selector" . | fromYaml) (include "aeterna.podLabels" . | fromYaml) | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "aeterna.podFields" . | nindent 6 }}
      # Service links would set variables such as AETERNA_PORT, which the server would read as settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ include "aeterna.gracePeriod" . }}
      topologySpreadConstraints: {{- include "aeterna.topologySpread" . | nindent 8 }}
      {{- with include "aeterna.initContainers" . | fromYamlArray }}
      initContainers: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: aeterna
          image: "{{ .Values.image.repository }}{{ with .Values.image.digest }}@{{ . }}{{ else }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ end }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - serve
            {{- range $key, $value := .Values.settings }}
            - --set
            - {{ printf "%s=%s" $key (include "aeterna.text" $value) | quote }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ include "aeterna.text" . | quote }}
            {{- end }}
          env: {{- include "aeterna.environment" . | nindent 12 }}
          {{- $sources := .Values.extraEnvFrom | default list }}
          {{- with .Values.coldStorage.existingSecret }}
          {{- $sources = prepend $sources (dict "secretRef" (dict "name" .)) }}
          {{- end }}
          {{- with $sources }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - name: api
              containerPort: 8080
            - name: grpc
              containerPort: 8081
            - name: gossip
              containerPort: 8082
              protocol: UDP
            - name: operations
              containerPort: 8083
          {{- range $key, $probe := include "aeterna.probes" . | fromYaml }}
          {{ $key }}: {{- mergeOverwrite $probe (get $.Values $key | default dict) | toYaml | nindent 12 }}
          {{- end }}
          lifecycle:
            {{- with .Values.lifecycle }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
            {{- if not (.Values.lifecycle).preStop }}
            # The node serves until every proxy has removed the pod. SIGTERM then starts the graceful shutdown.
            preStop:
              sleep:
                seconds: 5
            {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "aeterna.securityContext" . | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /data
            - name: tmp
              mountPath: /tmp
            - name: secrets
              mountPath: /etc/aeterna
              readOnly: true
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with .Values.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: secrets
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: {{ .Values.existingSecret | default $name }}
                  items:
                    - key: key
                      path: key
                    - key: token
                      path: token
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
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
