{{- $secured := or .Values.tls.enabled .Values.sasl.enabled }}
{{- if and .Values.racks .Values.rackLabel }}
{{- fail "racks and rackLabel are both set: remove one" }}
{{- end }}
{{- with int .Values.seedCount }}
{{- if or (lt . 3) (and $.Values.replicaCount (gt . (int $.Values.replicaCount))) }}
{{- fail "seedCount must be 0, or between 3 and replicaCount" }}
{{- end }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "weir.fullname" . | toYaml }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  serviceName: {{ include "weir.headless" . | toYaml }}
  replicas: {{ int .Values.replicaCount }}
  # The first brokers bootstrap the cluster together, so none may wait for another to be ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "weir.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "weir.labels" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      terminationGracePeriodSeconds: 60 # a broker first hands its partitions over to the others
      {{- include "weir.podSpec" . | nindent 6 }}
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
          {{- with include "weir.brokerScript" . | trim }}
          command:
            - bash
            - -ec
            - |
              {{- nindent 14 . }}
              exec weir broker
          {{- end }}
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
            periodSeconds: 2
            failureThreshold: 43200
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 2
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            failureThreshold: 6
          volumeMounts:
            - name: data
              mountPath: /data
            {{- if $secured }}
            {{- include "weir.clientMounts" . | nindent 12 }}
            {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
