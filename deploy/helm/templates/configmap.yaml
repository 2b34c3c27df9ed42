{{- if not .Values.seedCount -}}
# Pods read the count when they start. In the pod template, a change would restart them.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "weir.fullname" . | toYaml }}
  labels: {{- include "weir.labels" . | nindent 4 }}
data:
  replicaCount: {{ int .Values.replicaCount | quote }}
{{- end }}
