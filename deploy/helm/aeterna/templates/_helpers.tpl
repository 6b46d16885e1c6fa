{{- define "aeterna.name" -}}
{{- $chart := .Values.nameOverride | default .Chart.Name }}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name $chart) (contains $chart .Release.Name) }}
{{- .Values.fullnameOverride | default $name | trunc 40 | trimSuffix "-" }}
{{- end }}

{{- define "aeterna.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "aeterna.labels" -}}
{{- merge (include "aeterna.chartLabels" . | fromYaml) (.Values.commonLabels | default dict) | toYaml }}
{{- end }}

{{- define "aeterna.chartLabels" -}}
{{ include "aeterna.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | quote }}
{{- end }}

{{/* Helm reads numbers as floats, and prints large ones with an exponent. */}}
{{- define "aeterna.text" -}}
{{- if and (kindIs "float64" .) (eq (floor .) (float64 .)) }}{{ int64 . }}{{ else if kindIs "slice" . }}{{ toJson . }}{{ else }}{{ . }}{{ end }}
{{- end }}

{{/* Bytes of a size such as 100Gi. Kubernetes may have written the same size in another unit. */}}
{{- define "aeterna.bytes" -}}
{{- $unit := regexFind "[A-Za-z]*$" . }}
{{- $bytes := regexFind "^[0-9.]+" . | float64 }}
{{- range $power, $letter := list "" "K" "M" "G" "T" "P" "E" }}
{{- if eq ($unit | upper | trimSuffix "I") $letter }}
{{- range until $power }}
{{- $bytes = mulf $bytes (ternary 1024 1000 (hasSuffix "i" $unit)) }}
{{- end }}
{{- end }}
{{- end }}
{{- int64 $bytes }}
{{- end }}

{{/* Fails with advice if an upgrade would change the volume claim templates, which Kubernetes forbids. */}}
{{- define "aeterna.checkClaims" -}}
{{- $disk := .Values.persistence }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "aeterna.name" .) }}
{{- $claim := (first .spec.volumeClaimTemplates).spec }}
{{- $size := $claim.resources.requests.storage }}
{{- $class := $claim.storageClassName | default "" }}
{{- if ne (include "aeterna.bytes" $size) (include "aeterna.bytes" $disk.size) }}
{{- fail (printf "the nodes have disks of %s, and an upgrade alone cannot make that %s (persistence.size): follow \"Larger disks\" in docs/kubernetes.md" $size $disk.size) }}
{{- else if ne $class $disk.storageClass }}
{{- fail (printf "the nodes have disks of StorageClass %q, and an upgrade alone cannot make that %q (persistence.storageClass): follow \"Larger disks\" in docs/kubernetes.md" $class $disk.storageClass) }}
{{- end }}
{{- end }}
{{- end }}

{{/* Number of nodes that an autoscaler has set. If an upgrade omitted it, Helm would reset it to 1. */}}
{{- define "aeterna.autoscaled" -}}
{{- $name := include "aeterna.name" . }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- .spec.replicas }}
{{- else with lookup "autoscaling/v2" "HorizontalPodAutoscaler" .Release.Namespace $name }}
{{- max .spec.minReplicas (dig "status" "currentReplicas" 0 .) }}
{{- end }}
{{- end }}

{{/* A random value that upgrades keep. */}}
{{- define "aeterna.random" -}}
{{- $secret := lookup "v1" "Secret" .root.Release.Namespace .name }}
{{- dig "data" .key "" ($secret | default dict) | default (randAlphaNum 64 | b64enc) }}
{{- end }}

{{/* The URL at which people reach the server; empty without an ingress or a route. */}}
{{- define "aeterna.publicUrl" -}}
{{- $route := .Values.httpRoute | default dict }}
{{- if .Values.ingress.enabled -}}
https://{{ .Values.ingress.host }}{{ .Values.ingress.path | default "" | trimSuffix "/" }}
{{- else if $route.enabled }}
{{- $host := $route.hostnames | default list | first | required "httpRoute.hostnames is required: the name of the server" }}
{{- if contains "*" $host }}
{{- fail "the first of httpRoute.hostnames is used in links, so it cannot be a wildcard" }}
{{- end -}}
https://{{ $host }}{{ $route.path | default "" | trimSuffix "/" }}
{{- end }}
{{- end }}
