{{/* The parts that the pods of the brokers and of the job have in common. */}}

{{- define "weir.protocol" -}}
{{ if .Values.sasl.enabled }}SASL_{{ end }}{{ if .Values.tls.enabled }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{- define "weir.podSpec" -}}
enableServiceLinks: false # the variables of links begin with KAFKA_, like configs
{{- with concat (.Values.image.pullSecrets | default list) ((.Values.global).imagePullSecrets | default list) }}
imagePullSecrets:
  {{- range . }}
  - name: {{ if kindIs "map" . }}{{ quote .name }}{{ else }}{{ quote . }}{{ end }}
  {{- end }}
{{- end }}
{{- with include "weir.serviceAccount" . }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.podSecurityContext }}
securityContext: {{- ternary . (omit . "runAsUser" "runAsGroup" "fsGroup") (not $.Values.openShift) | toYaml | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "weir.clientVolumes" -}}
volumes:
{{- if or .Values.tls.enabled .Values.sasl.enabled }}
  - name: client
    emptyDir:
      medium: Memory
  {{- if .Values.tls.enabled }}
  - name: tls
    secret:
      secretName: {{ required "tls.enabled needs tls.existingSecret, a secret with tls.crt, tls.key and ca.crt" .Values.tls.existingSecret | quote }}
  {{- end }}
  {{- if .Values.sasl.enabled }}
  - name: sasl
    secret:
      secretName: {{ required "sasl.enabled needs sasl.existingSecret, a secret with the password" .Values.sasl.existingSecret | quote }}
      items:
        - key: {{ quote .Values.sasl.passwordKey }}
          path: password
  {{- end }}
{{- end }}
{{- end }}

{{- define "weir.container" -}}
{{- $image := list ((.Values.global).imageRegistry | default .Values.image.registry) .Values.image.repository | compact | join "/" -}}
image: {{ list $image .Values.image.tag | compact | join ":" | toYaml }}
{{- with .Values.image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{- define "weir.clientMounts" -}}
- name: client
  mountPath: /mnt/client
{{- if .Values.tls.enabled }}
- name: tls
  mountPath: /mnt/tls
  readOnly: true
{{- end }}
{{- if .Values.sasl.enabled }}
- name: sasl
  mountPath: /mnt/sasl
  readOnly: true
{{- end }}
{{- end }}

{{- define "weir.clientEnv" -}}
- name: WEIR_COMMAND_CONFIG
  value: /mnt/client/client.properties
{{- end }}

{{/* Writes the config for Weir's commands in the pod. With SASL, it also sets $jaas, which is
escaped twice: for JAAS, and for a properties file or a KAFKA_ variable. */}}
{{- define "weir.clientScript" -}}
echo security.protocol={{ include "weir.protocol" . }} >"$WEIR_COMMAND_CONFIG"
{{- if .Values.tls.enabled }}
printf '%s\n' ssl.truststore.type=PEM ssl.truststore.location=/mnt/tls/ca.crt >>"$WEIR_COMMAND_CONFIG"
{{- if .Values.tls.combinedKey }}
keystore=/mnt/tls/{{ .Values.tls.combinedKey }}
{{- else }}
keystore=/mnt/client/keystore.pem
{ cat /mnt/tls/tls.key; echo; cat /mnt/tls/tls.crt; } >$keystore
{{- end }}
printf '%s\n' ssl.keystore.type=PEM ssl.keystore.location=$keystore >>"$WEIR_COMMAND_CONFIG"
{{- end }}
{{- if .Values.sasl.enabled }}
password=$(</mnt/sasl/password)
if [ -z "$password" ]; then
  echo 'the password in sasl.existingSecret is empty' >&2
  exit 1
fi
escape() {
  local text=${1//\\/\\\\}
  text=${text//\"/\\\"}
  text=${text//$'\n'/\\n}
  text=${text//$'\r'/\\r}
  printf %s "${text//\\/\\\\}"
}
username={{ include "weir.word" .Values.sasl.username }}
jaas="org.apache.kafka.common.security.scram.ScramLoginModule required"
jaas+=" username=\"$(escape "$username")\" password=\"$(escape "$password")\";"
printf '%s\n' sasl.mechanism=SCRAM-SHA-512 "sasl.jaas.config=$jaas" >>"$WEIR_COMMAND_CONFIG"
{{- end }}
{{- end }}
