{{- if .Values.importStandalone }}
{{- $settings := include "aeterna.settings" . | fromYamlArray }}
{{- /* Two pods on one machine can mount the same volume, so this one is scheduled only after the server's has gone. */}}
{{- $pod := include "aeterna.podFields" . | fromYaml }}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $server := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "aeterna.selector" . | fromYaml)) }}
{{- $terms := append (dig "affinity" "podAntiAffinity" $required list $pod) $server }}
{{- $pod = mergeOverwrite $pod (dict "affinity" (dict "podAntiAffinity" (dict $required $terms))) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "aeterna.name" . }}-import
  labels: {{- include "aeterna.labels" . | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{- include "aeterna.podLabels" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      {{- toYaml $pod | nindent 6 }}
      {{- with include "aeterna.initContainers" . | fromYamlArray }}
      initContainers: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: import
          {{- include "aeterna.container" (dict "root" . "cluster" true) | nindent 10 }}
          args:
            - cluster
            - import
            - /data
            - --from-set=access.administrator_token_file=/etc/aeterna/token
            - --from-set=credentials.key_file=/etc/aeterna/key
            {{- range $settings }}
            - --set
            - {{ quote . }}
            {{- if regexMatch `^(access\.administrator_token_file|credentials\.key_file|base_path|cold_storage\.path)=` . }}
            - --from-set
            - {{ quote . }}
            {{- end }}
            {{- end }}
            # The nodes get volumes of their own.
            - --set=data=/tmp/node
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-{{ include "aeterna.statefulSet" . }}-0
        {{- include "aeterna.volumes" . | nindent 8 }}
{{- end }}
