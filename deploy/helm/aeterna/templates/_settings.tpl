{{/* The list of KEY=VALUE for --set, from settings and the files of secretSettings. */}}
{{- define "aeterna.settings" -}}
{{- $all := dict }}
{{- $sections := dict }}
{{- range $key, $value := .Values.settings }}
{{- if and (kindIs "map" $value) (not (contains "." $key)) }}
{{- range $name, $inner := $value }}
{{- $_ := set $sections (printf "%s.%s" $key $name) $inner }}
{{- end }}
{{- else }}
{{- $_ := set $all $key $value }}
{{- end }}
{{- end }}
{{- /* Sections come second, so that they override the dotted keys in values.yaml. */}}
{{- range $key, $value := $sections }}
{{- $_ := set $all $key $value }}
{{- end }}
{{- range $key, $_ := .Values.secretSettings }}
{{- if hasKey $all $key }}
{{- fail (printf "%s is in both settings and secretSettings: remove one" $key) }}
{{- else if not (include "aeterna.secretVariable" $key) }}
{{- $_ := set $all $key (printf "/etc/aeterna/settings/%s" $key) }}
{{- end }}
{{- end }}
{{- range $key, $value := $all }}
{{- if not (kindIs "invalid" $value) }}
- {{ printf "%s=%s" $key (include "aeterna.text" $value) | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* The variable for a key of secretSettings; empty for a setting that names a file. Arguments would show the secret. */}}
{{- define "aeterna.secretVariable" -}}
{{- $variables := dict "database_replica_urls" "DATABASE_REPLICA_URLS" "smtp.password" "AETERNA_SMTP_PASSWORD" "traces.endpoint" "OTEL_EXPORTER_OTLP_ENDPOINT" "vault.token" "VAULT_TOKEN" }}
{{- if hasKey $variables . }}
{{- get $variables . }}
{{- else if not (regexMatch `(_file|_certificate|\.tls_key|\.tls_ca|^access\.policies)$` .) }}
{{- fail (printf "secretSettings cannot have %s: it takes settings that name a file, and %s. The URLs of the database and of Redis belong in database.existingSecret and redis.existingSecret" . (keys $variables | sortAlpha | join ", ")) }}
{{- end }}
{{- end }}

{{/* A value as --set takes it. A table becomes a list of NAME=VALUE, as in archive.tenants. */}}
{{- define "aeterna.text" -}}
{{- if kindIs "map" . }}
{{- $pairs := list }}
{{- range $name, $value := . }}
{{- $pairs = append $pairs (printf "%s=%s" $name (include "aeterna.text" $value)) }}
{{- end }}
{{- include "aeterna.toml" $pairs }}
{{- else if kindIs "string" . }}
{{- . }}
{{- else }}
{{- include "aeterna.toml" . }}
{{- end }}
{{- end }}

{{/* A value as inline TOML. Helm reads all numbers as floats, and only toJson prints large ones without an exponent. */}}
{{- define "aeterna.toml" -}}
{{- $parts := list }}
{{- if kindIs "slice" . }}
{{- range . }}
{{- $parts = append $parts (include "aeterna.toml" .) }}
{{- end }}
{{- printf "[%s]" (join "," $parts) }}
{{- else if kindIs "map" . }}
{{- range $name, $value := . }}
{{- if not (kindIs "invalid" $value) }}
{{- $parts = append $parts (printf "%s=%s" (toJson $name) (include "aeterna.toml" $value)) }}
{{- end }}
{{- end }}
{{- printf "{%s}" (join "," $parts) }}
{{- else }}
{{- toJson . }}
{{- end }}
{{- end }}
