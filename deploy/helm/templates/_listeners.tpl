{{/* The listeners for clients outside Kubernetes. */}}

{{/* Not empty if extraEnv replaces the chart's listeners, which may then use any name and port. */}}
{{- define "weir.customListeners" -}}
{{- range .Values.extraEnv -}}
{{- regexFind "^(KAFKA|KAFKA_CFG|WEIR)_(LISTENERS|ADVERTISED_LISTENERS|LISTENER_SECURITY_PROTOCOL_MAP)(_FILE)?$" .name -}}
{{- end -}}
{{- end }}

{{/* The local port that leads to pod 0, or nothing. */}}
{{- define "weir.forwardedPort" -}}
{{- $values := .Values.portForward | default dict -}}
{{- if and (dig "enabled" true $values) (not (include "weir.customListeners" .)) -}}
{{- $values.firstPort | default 9094 | int -}}
{{- end -}}
{{- end }}

{{- define "weir.firstNodePort" -}}
{{- .Values.external.firstNodePort | default 30092 | int -}}
{{- end }}

{{/* The port on which the schema registry listens, or nothing. */}}
{{- define "weir.registryPort" -}}
{{- $listeners := ":8081" -}}
{{- range .Values.extraEnv -}}
{{- if and (regexMatch "^(KAFKA_|KAFKA_CFG_|WEIR_)?SCHEMA_REGISTRY_LISTENERS$" .name) (not .valueFrom) }}{{ $listeners = .value }}{{ end -}}
{{- end -}}
{{- $listeners = dig "schema.registry.listeners" $listeners (.Values.config | default dict) | toString -}}
{{- $port := regexFind ":[1-9][0-9]*/? *(,|$)" $listeners | trimAll ":/ ," -}}
{{- $taken := dict "8092" true "9092" true "9093" true "9094" (include "weir.forwardedPort" .) "9095" (.Values.external).type -}}
{{- if get $taken $port -}}
{{- fail (printf "schema.registry.listeners has port %s, on which the broker already listens: use another, and set the Service's port with schemaRegistry.port" $port) -}}
{{- end -}}
{{- $port -}}
{{- end }}

{{- define "weir.listenersScript" -}}
{{- $forwarded := include "weir.forwardedPort" . }}
{{- $type := (.Values.external).type }}
{{- $hosts := (.Values.external).hosts | default list | compact }}
{{- if or $forwarded $type }}
# A new listener inherits the client listener's configs, so that it is no easier to get in.
add_listener() {
  KAFKA_LISTENERS+=,$1://$2
  KAFKA_ADVERTISED_LISTENERS+=,$1://$3
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP+=,$1:{{ include "weir.protocol" . }}
  for name in ${!KAFKA_@} ${!WEIR_@}; do
    own=${name/_LISTENER_NAME_${KAFKA_INTER_BROKER_LISTENER_NAME}_/_LISTENER_NAME_$1_}
    [[ -v $own ]] || export "$own=${!name}"
  done
}
{{- end }}
{{- with $forwarded }}
add_listener FORWARDED 127.0.0.1:9094 localhost:$(({{ . }} + ${POD_NAME##*-}))
{{- end }}
{{- if and $type (or $hosts (eq $type "NodePort")) }}
hosts=({{ range $hosts }} {{ include "weir.word" . }}{{ else }} "$EXTERNAL_NODE_IP"{{ end }} )
host=${hosts[${POD_NAME##*-} % ${#hosts[@]}]}
host=${host//\%d/${POD_NAME##*-}}
[[ $host != *:* ]] || host=[$host]
add_listener EXTERNAL :9095 "$host":{{ if eq $type "NodePort" }}$(({{ include "weir.firstNodePort" . }} + ${POD_NAME##*-})){{ else }}9095{{ end }}
{{- end }}
{{- end }}
