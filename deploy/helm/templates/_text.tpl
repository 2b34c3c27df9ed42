{{/* The text of a config value. Helm reads numbers as floats, and would print 6.048e+08. */}}
{{- define "weir.text" -}}
{{- if kindIs "float64" . -}}
{{- if or (ge . 9007199254740992.0) (le . -9007199254740992.0) -}}
{{- fail (printf "the config value %v has too many digits for a YAML number: put it in quotes" .) -}}
{{- end -}}
{{- toJson . -}}
{{- else -}}
{{- toString . -}}
{{- end -}}
{{- end }}

{{/* Text as one word of a script in a container's command, in which Kubernetes expands $(NAME). */}}
{{- define "weir.word" -}}
'{{ . | replace "'" "'\\''" | replace "$" "$$" | replace "\n" "'$'\\n''" | replace "\r" "'$'\\r''" }}'
{{- end }}
