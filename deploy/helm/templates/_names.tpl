{{/* Turns text into a valid service name of at most 52 characters, which is the limit for a
StatefulSet. A hash keeps names distinct that had to be shortened or changed. */}}
{{- define "weir.dnsName" -}}
{{- $name := regexReplaceAll "[^a-z0-9]" (lower .) "-" -}}
{{- if not (regexMatch "^[a-z]" $name) }}{{ $name = print "weir-" $name }}{{ end -}}
{{- if or (gt (len $name) 52) (contains "." .) (hasSuffix "-" $name) -}}
{{- $name = printf "%s-%s" (trunc 43 $name) (sha256sum . | trunc 8) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{/* In a dependency with an alias, .Chart.Name is the alias. */}}
{{- define "weir.fullname" -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) (eq .Release.Name .Chart.Name) -}}
{{- .Values.fullnameOverride | default (include "weir.dnsName" $name) -}}
{{- end }}

{{- define "weir.service" -}}
{{- .Values.serviceName | default (include "weir.fullname" .) -}}
{{- end }}

{{- define "weir.headless" -}}
{{- .Values.headlessServiceName | default (printf "%s-headless" (include "weir.fullname" .)) -}}
{{- end }}

{{- define "weir.serviceAccount" -}}
{{- with .Values.serviceAccount -}}
{{- if .name }}{{ .name }}{{ else if .create }}{{ include "weir.fullname" $ }}{{ end -}}
{{- end -}}
{{- end }}

{{/* The labels of all objects, and the selector of the brokers. Selectors are immutable, so the
labels contain no version. */}}
{{- define "weir.labels" -}}
app.kubernetes.io/name: {{ include "weir.dnsName" .Chart.Name | toYaml }}
{{- if .Values.instanceLabel }}
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}
{{- end }}
