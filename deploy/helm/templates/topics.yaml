{{- define "weir.topicsJob" -}}
backoffLimit: 12
template:
  metadata:
    # With the brokers' labels, the services would select this pod.
    labels:
      app.kubernetes.io/name: weir-topics
      app.kubernetes.io/instance: {{ quote .Release.Name }}
  spec:
    restartPolicy: Never
    {{- include "weir.podSpec" . | nindent 4 }}
    {{- $secured := or .Values.tls.enabled .Values.sasl.enabled }}
    {{- if $secured }}
    {{- include "weir.clientVolumes" . | nindent 4 }}
    {{- end }}
    containers:
      - name: topics
        {{- include "weir.container" . | nindent 8 }}
        {{- with .Values.jobResources }}
        resources: {{- toYaml . | nindent 10 }}
        {{- end }}
        command:
          - bash
          - -ec
          - |
            {{- if $secured }}
            {{- include "weir.clientScript" . | nindent 12 }}
            {{- end }}
            # One rejected topic does not prevent the others.
            status=0
            create() {
              weir kafka-topics --bootstrap-server "$WEIR_BOOTSTRAP_SERVERS" --create --if-not-exists \
                {{ if $secured }}--command-config "$WEIR_COMMAND_CONFIG" {{ end }}"$@" || status=1
            }
            until weir brokers; do sleep 2; done
            {{- range .Values.topics }}
            create --topic={{ include "weir.word" .name }}
              {{- with .partitions }} --partitions={{ int . }}{{ end }}
              {{- with .replicas }} --replication-factor={{ int . }}{{ end }}
              {{- range $key, $value := .config }} --config={{ printf "%s=%s" $key (include "weir.text" $value) | include "weir.word" }}{{ end }}
            {{- end }}
            exit $status
        env:
          - name: POD_NAMESPACE
            valueFrom:
              fieldRef:
                fieldPath: metadata.namespace
          # This name is in the certificate in any case.
          - name: WEIR_BOOTSTRAP_SERVERS
            value: {{ include "weir.fullname" . }}-0.{{ include "weir.headless" . }}.$(POD_NAMESPACE).svc:9092
        {{- if $secured }}
          {{- include "weir.clientEnv" . | nindent 10 }}
        volumeMounts: {{- include "weir.clientMounts" . | nindent 10 }}
        {{- end }}
{{- end }}

{{- if and .Values.topics .Values.replicaCount }}
{{- range .Values.topics }}
{{- if gt (int .replicas) (int $.Values.replicaCount) }}
{{- fail (printf "topic %q has %d replicas, but replicaCount is %d" .name (int .replicas) (int $.Values.replicaCount)) }}
{{- end }}
{{- end }}
{{- $spec := include "weir.topicsJob" . -}}
# A hook would run only after helm --wait, which may be waiting for pods that need the topics.
# A job's pod template is immutable, so the name changes with it.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "weir.fullname" . | trunc 47 }}-topics-{{ print (include "weir.fullname" .) $spec | sha256sum | trunc 8 }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec: {{- nindent 2 $spec }}
{{- end }}
