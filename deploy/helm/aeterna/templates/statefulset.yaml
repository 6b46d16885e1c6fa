{{- include "aeterna.checkClaims" . }}
{{- $name := include "aeterna.name" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "aeterna.labels" . | nindent 4 }}
spec:
  {{- with ternary (include "aeterna.autoscaled" .) (toString .Values.replicas) .Values.autoscaling.enabled }}
  replicas: {{ . }}
  {{- end }}
  serviceName: {{ $name }}-nodes
  # Pods start in parallel, because a node needs its peers to become ready. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "aeterna.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "aeterna.selector" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: false
      # Service links would set variables such as AETERNA_PORT, which the server would read as settings.
      enableServiceLinks: false
      # Covers the preStop hook, the graceful shutdown, and a margin for exiting.
      terminationGracePeriodSeconds: {{ add .Values.shutdownSeconds 15 }}
      securityContext: {{- include "aeterna.podSecurityContext" . | nindent 8 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . }}
        {{- end }}
      {{- end }}
      {{- range $key := list "nodeSelector" "tolerations" "affinity" }}
      {{- with get $.Values $key }}
      {{ $key }}: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      topologySpreadConstraints:
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "aeterna.selector" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: aeterna
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - serve
            {{- range $key, $value := .Values.settings }}
            - --set
            - {{ printf "%s=%s" $key (include "aeterna.text" $value) | quote }}
            {{- end }}
          env: {{- include "aeterna.environment" . | nindent 12 }}
          {{- with .Values.coldStorage.existingSecret }}
          envFrom:
            - secretRef:
                name: {{ . }}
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
          startupProbe:
            httpGet:
              path: /livez
              port: operations
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet:
              path: /livez
              port: operations
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A rolling update continues when the new pod is ready. The wait applies only until a pod is first ready.
          # `helm upgrade --reuse-values` from an earlier chart lacks the value.
          readinessProbe:
            httpGet:
              path: /readyz?waitForGreen={{ dig "waitForGreenSeconds" 1800 .Values.AsMap | int }}
              port: operations
            periodSeconds: 3
            timeoutSeconds: 5
          lifecycle:
            # The node serves until every proxy has removed the pod. SIGTERM then starts the graceful shutdown.
            preStop:
              sleep:
                seconds: 5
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
