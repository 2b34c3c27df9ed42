{{- if eq (include "weir.service" .) (include "weir.headless" .) }}
{{- fail "serviceName and headlessServiceName must differ" }}
{{- end -}}
# The bootstrap address of clients. It leads to brokers that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "weir.service" . | toYaml }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  selector: {{- include "weir.labels" . | nindent 4 }}
  ports:
    - name: kafka
      port: 9092
      targetPort: kafka
    {{- $port := dig "port" 8081 (.Values.schemaRegistry | default dict) | int }}
    {{- if and $port (include "weir.registryPort" .) }}
    {{- if eq $port 9092 }}
    {{- fail "schemaRegistry.port is 9092, the Service's port for Kafka clients: use another" }}
    {{- end }}
    - name: registry
      port: {{ $port }}
      targetPort: registry
    {{- end }}
---
# The names of the pods. Brokers need them before they are ready, to find each other.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "weir.headless" . | toYaml }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "weir.labels" . | nindent 4 }}
  ports:
    - name: kafka
      port: 9092
      targetPort: kafka
    - name: controller
      port: 9093
      targetPort: controller
    - name: gossip
      port: 9093
      targetPort: gossip
      protocol: UDP
