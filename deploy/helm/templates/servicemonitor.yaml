{{- if .Values.serviceMonitor.enabled -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "weir.fullname" . }}-metrics
  labels: {{- include "weir.labels" . | nindent 4 }}
    app.kubernetes.io/component: metrics
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "weir.labels" . | nindent 4 }}
  ports:
    - name: http
      port: 8092
      targetPort: http
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "weir.fullname" . | toYaml }}
  labels: {{- merge (dict) (.Values.serviceMonitor.labels | default dict) (include "weir.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "weir.labels" . | nindent 6 }}
      app.kubernetes.io/component: metrics
  endpoints:
    - port: http
      path: /metrics
      {{- if .Values.tls.http }}
      scheme: https
      tlsConfig:
        # Prometheus connects to the pods' addresses. All pods have the same certificate.
        serverName: {{ include "weir.fullname" . }}-0.{{ include "weir.headless" . }}.{{ .Release.Namespace }}.svc
        ca:
          secret:
            name: {{ quote .Values.tls.existingSecret }}
            key: ca.crt
      {{- end }}
      {{- with .Values.serviceMonitor.interval }}
      interval: {{ . }}
      {{- end }}
      # The rules in deploy/grafana/alerts.yaml expect this job.
      relabelings:
        - action: replace
          targetLabel: job
          replacement: weir
{{- end }}
