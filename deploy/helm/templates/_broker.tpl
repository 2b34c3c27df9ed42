{{/* The brokers' configs, as variables. */}}
{{- define "weir.configEnv" -}}
{{- $protocol := include "weir.protocol" . -}}
{{- $listener := ternary "PLAINTEXT" "CLIENT" (eq $protocol "PLAINTEXT") -}}
{{- $domain := printf "%s.$(POD_NAMESPACE).svc" (include "weir.headless" .) -}}
{{- $own := dict
  "process.roles" "broker,controller"
  "controller.listener.names" "CONTROLLER"
  "inter.broker.listener.name" $listener
  "listeners" (printf "%s://:9092,CONTROLLER://:9093" $listener)
  "advertised.listeners" (printf "%s://$(POD_NAME).%s:9092" $listener $domain)
  "listener.security.protocol.map" (printf "%s:%s,CONTROLLER:%s" $listener $protocol $protocol)
  "log.dirs" "/data"
-}}
{{- with int .Values.seedCount -}}
{{- $seeds := list -}}
{{- range until . }}{{ $seeds = append $seeds (printf "%s-%d.%s:9093" (include "weir.fullname" $) . $domain) }}{{ end -}}
{{- $_ := set $own "controller.quorum.bootstrap.servers" (join "," $seeds) -}}
{{- end -}}
{{- if .Values.tls.enabled -}}
{{- $own = merge $own (dict "ssl.keystore.type" "PEM" "ssl.truststore.type" "PEM" "ssl.truststore.location" "/mnt/tls/ca.crt") -}}
{{- end -}}
{{- if .Values.sasl.enabled -}}
{{- $own = merge $own (dict "sasl.mechanism.inter.broker.protocol" "SCRAM-SHA-512" "sasl.mechanism.controller.protocol" "SCRAM-SHA-512") -}}
{{- end -}}

{{- /* A pod that gave up waiting would be in a restart backoff when the others need it. */ -}}
{{- $all := dict "initial.broker.registration.timeout.ms" "86400000" -}}
{{- if not (contains "LOST_DATA_POLICY" (toJson .Values.extraEnv)) }}{{ $_ := set $all "lost.data.policy" "wait" }}{{ end -}}
{{- if .Values.sasl.enabled }}{{ $_ := set $all "sasl.enabled.mechanisms" "SCRAM-SHA-512,SCRAM-SHA-256" }}{{ end -}}
{{- /* Registries forward changes to their leader, whose host name alone does not resolve. */ -}}
{{- if not (contains "SCHEMA_REGISTRY_HOST_NAME" (toJson .Values.extraEnv)) -}}
{{- $_ := set $all "schema.registry.host.name" (print "$(POD_NAME)." $domain) -}}
{{- end -}}
{{- if .Values.tls.http -}}
{{- if not .Values.tls.enabled }}{{ fail "tls.http needs tls.enabled" }}{{ end -}}
{{- range $key, $port := dict "schema.registry.listeners" 8081 "rest.listeners" 8082 -}}
{{- if not (contains ($key | replace "." "_" | upper) (toJson $.Values.extraEnv)) -}}
{{- $_ := set $all $key (print "https://0.0.0.0:" $port) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $instead := dict "cluster.balance" "balance" "broker.rack" "racks or rackLabel" "listeners" "external or portForward" "advertised.listeners" "external or portForward" -}}
{{- range $key, $value := .Values.config -}}
{{- if hasKey $instead $key -}}
{{- fail (printf "config.%s is set by the chart: use the value %s" $key (get $instead $key)) -}}
{{- end -}}
{{- if or (hasKey $own $key) (regexMatch `^((node|broker)\.id|cluster\.join|controller\.quorum\.(voters|bootstrap\..*)|(metadata\.)?log\.dir|http\.listeners)$` $key) -}}
{{- fail (printf "config.%s conflicts with the configs that the chart sets: remove it" $key) -}}
{{- end -}}
{{- $_ := set $all $key (include "weir.text" $value | replace "\\" "\\\\" | replace "$" "$$") -}}
{{- end -}}
{{- range $key, $value := merge $all $own }}
- name: KAFKA_{{ $key | replace "_" "__" | replace "-" "___" | replace "." "_" | upper }}
  value: {{ toJson $value }}
{{- end }}
- name: WEIR_CLUSTER_BALANCE
  value: {{ .Values.balance | default "off" | quote }}
# A pod that does not respond may have the cluster's data, so an empty pod 0 waits for it.
- name: WEIR_CONTROLLER_QUORUM_BOOTSTRAP_REQUIRE_ALL
  value: "true"
# Metrics, health and the console: see docs/reference/metrics.md.
- name: WEIR_HTTP_LISTENERS
  value: HTTP{{ if .Values.tls.http }}S{{ end }}://0.0.0.0:8092
{{- end }}

{{/* Sets the configs that depend on the pod's number, on replicaCount or on secrets. */}}
{{- define "weir.brokerScript" -}}
{{- if not .Values.seedCount }}
# An empty pod 0 asks all other pods before it bootstraps a cluster, so it must know of all.
if ((${POD_NAME##*-} >= REPLICA_COUNT)); then
  echo "$POD_NAME is beyond replicaCount=$REPLICA_COUNT: scale with that value, not with kubectl scale" >&2
  exit 1
fi
if ((REPLICA_COUNT > 1)); then
  seeds=
  for ((i = 0; i < REPLICA_COUNT; i++)); do
    seeds+=,${POD_NAME%-*}-$i.{{ include "weir.headless" . }}.$POD_NAMESPACE.svc:9093
  done
  export KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=${seeds#,}
fi
{{- end }}
{{- with .Values.racks }}
racks=({{ range . }} {{ include "weir.word" (include "weir.text" . | replace "\\" "\\\\") }}{{ end }} )
export KAFKA_BROKER_RACK=${racks[${POD_NAME##*-} % ${#racks[@]}]}
{{- end }}
{{- with .Values.rackLabel }}
if [ -z "$KAFKA_BROKER_RACK" ]; then
  echo "$POD_NAME has no label {{ . }} (rackLabel): Kubernetes copies the node's zone from 1.35 on" >&2
  exit 1
fi
{{- end }}
{{- if or .Values.tls.enabled .Values.sasl.enabled }}
umask o= # some files have credentials
{{ include "weir.clientScript" . }}
{{- end }}
{{- if .Values.tls.enabled }}
export KAFKA_SSL_KEYSTORE_LOCATION=$keystore
{{- end }}
{{- if .Values.sasl.enabled }}
export KAFKA_LISTENER_NAME_{CLIENT,CONTROLLER}_SCRAM___SHA___{256,512}_SASL_JAAS_CONFIG="$jaas"
{{- end }}
{{- end }}
