{{- if or (not .Values.seedCount) .Values.maintenance -}}
# Pods read this when they start. In the pod template, a change would restart them.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "weir.fullname" . | toYaml }}
  labels: {{- include "weir.labels" . | nindent 4 }}
data:
  {{- if not .Values.seedCount }}
  replicaCount: {{ int .Values.replicaCount | quote }}
  {{- end }}
  {{- with include "weir.maintenance" . }}
  maintenance: {{ quote . }}
  {{- end }}
{{- end }}
