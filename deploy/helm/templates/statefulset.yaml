{{- if and .Values.racks .Values.rackLabel }}
{{- fail "racks and rackLabel are both set: remove one" }}
{{- end }}
{{- with int .Values.seedCount }}
{{- if or (lt . 3) (and $.Values.replicaCount (gt . (int $.Values.replicaCount))) }}
{{- fail "seedCount must be 0, or between 3 and replicaCount" }}
{{- end }}
{{- end }}
{{- /* Kubernetes would silently mount the broker's claim in place of a volume called data. */}}
{{- $volumes := dict "data" true "maintenance" true }}
{{- range (include "weir.clientVolumes" . | fromYaml).volumes }}{{ $_ := set $volumes .name true }}{{ end }}
{{- range .Values.extraVolumes }}
{{- if hasKey $volumes (toString .name) }}
{{- fail (printf "extraVolumes has %q, which is one of the chart's volumes: rename it" .name) }}
{{- end }}
{{- end }}
{{- range .Values.extraVolumeMounts }}
{{- if regexMatch `^/mnt/shared/config/?(server\.properties)?$` .mountPath }}
{{- fail (printf "extraVolumeMounts has %s, which maintenance mode writes: set configs with config or extraEnv" .mountPath) }}
{{- end }}
{{- end }}
{{- $rollout := include "weir.rollout" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "weir.fullname" . | toYaml }}
  labels: {{- include "weir.labels" . | nindent 4 }}
  annotations: {{- include "weir.guards" (list . $rollout) | nindent 4 }}
spec:
  serviceName: {{ include "weir.headless" . | toYaml }}
  replicas: {{ int .Values.replicaCount }}
  # The first brokers bootstrap the cluster together, so none may wait for another to be ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "weir.labels" . | nindent 6 }}
  {{- $rollout }}
  volumeClaimTemplates:
    # The API server adds apiVersion and kind, so Argo CD would report their absence as a difference.
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}

{{- /* The fields whose change can restart pods. */}}
{{- define "weir.rollout" }}
  {{- $secured := or .Values.tls.enabled .Values.sasl.enabled }}
  {{- if eq (toString (.Values.updateStrategy).type) "OnDelete" }}
  updateStrategy:
    type: OnDelete
    rollingUpdate: null # removes the API server's default, which it rejects with this type
  {{- else }}
  {{- /* The default is explicit, because server-side apply removes only fields that the chart has set. */}}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {{- merge dict ((.Values.updateStrategy).rollingUpdate | default dict) (dict "partition" 0) | toYaml | nindent 6 }}
  {{- end }}
  template:
    metadata:
      labels: {{- include "weir.labels" . | nindent 8 }}
        {{- range $key, $value := .Values.podLabels }}
        {{- if hasKey (include "weir.labels" $ | fromYaml) $key }}
        {{- fail (printf "podLabels has %s, by which the chart selects its pods: remove it" $key) }}
        {{- end }}
        {{ quote $key }}: {{ quote $value }}
        {{- end }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      terminationGracePeriodSeconds: 60 # a broker first hands its partitions over to the others
      {{- include "weir.podSpec" . | nindent 6 }}
      {{- include "weir.clientVolumes" . | nindent 6 }}
        - name: maintenance
          emptyDir:
            medium: Memory
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      # Two brokers on one machine would fail together.
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" .Values.rackLabel | compact | uniq }}
        - maxSkew: 1
          topologyKey: {{ toYaml . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "weir.labels" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: broker
          {{- include "weir.container" . | nindent 10 }}
          {{- with .Values.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          command:
            - bash
            - -ec
            - |
              given=${!KAFKA_*}
              {{- $configure := include "weir.brokerScript" . | trim }}
              {{- list $configure (include "weir.maintenanceScript" .) (include "weir.listenersScript" . | trim) | compact | join "\n" | nindent 14 }}
              {{- /* Where the chart computes no config, the image's variables such as RACK_COMMAND apply. */}}
              exec {{ if $configure }}weir broker{{ else }}/etc/kafka/docker/run{{ end }}
          ports:
            - name: kafka
              containerPort: 9092
            - name: controller
              containerPort: 9093
            - name: gossip
              containerPort: 9093
              protocol: UDP
            - name: http
              containerPort: 8092
            {{- with include "weir.registryPort" . }}
            - name: registry
              containerPort: {{ . }}
            {{- end }}
            {{- if (.Values.external).type }}
            - name: external
              containerPort: 9095
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            {{- if not .Values.seedCount }}
            - name: REPLICA_COUNT
              valueFrom:
                configMapKeyRef:
                  name: {{ include "weir.fullname" . | toYaml }}
                  key: replicaCount
            {{- end }}
            - name: POD_MAINTENANCE
              valueFrom:
                configMapKeyRef:
                  name: {{ include "weir.fullname" . | toYaml }}
                  key: maintenance
                  optional: true
            {{- if eq (toString (.Values.external).type) "NodePort" }}
            - name: EXTERNAL_NODE_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
            {{- end }}
            {{- with .Values.rackLabel }}
            - name: KAFKA_BROKER_RACK
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['{{ . }}']
            {{- end }}
            {{- include "weir.configEnv" . | trim | nindent 12 }}
            {{- if $secured }}
            {{- include "weir.clientEnv" . | nindent 12 }}
            # The certificate is not valid for localhost, the default of Weir's commands.
            - name: WEIR_BOOTSTRAP_SERVERS
              value: $(POD_NAME).{{ include "weir.headless" . }}.$(POD_NAMESPACE).svc:9092
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          # After a restart, the replicas of a broker first catch up with the others. Until then,
          # the other brokers have to stay, so that producers can continue. A copy may take a day.
          startupProbe:
            httpGet:
              path: /readyz/in-sync
              port: http
              {{- if .Values.tls.http }}
              scheme: HTTPS
              {{- end }}
            periodSeconds: 2
            failureThreshold: 43200
          # Brokers serve clients without a controller. Earlier images ignore the parameter.
          readinessProbe:
            httpGet:
              path: /readyz?exclude=controller
              port: http
              {{- if .Values.tls.http }}
              scheme: HTTPS
              {{- end }}
            periodSeconds: 2
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
              {{- if .Values.tls.http }}
              scheme: HTTPS
              {{- end }}
            periodSeconds: 10
            failureThreshold: 6
          volumeMounts:
            - name: data
              mountPath: /data
            - name: maintenance
              mountPath: /mnt/shared/config
            {{- if $secured }}
            {{- include "weir.clientMounts" . | nindent 12 }}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
{{- end }}
