{{/* Maintenance mode is in the ConfigMap. In the pod template, it would need a rolling update, which
never completes: the first pod to leave maintenance cannot become ready without the others. */}}

{{/* The pods in maintenance mode: "all", their numbers, or nothing. */}}
{{- define "weir.maintenance" -}}
{{- if kindIs "slice" .Values.maintenance -}}
{{- range .Values.maintenance -}}
{{- if ge (int .) (int $.Values.replicaCount) -}}
{{- fail (printf "maintenance lists pod %d, but replicaCount is %d: pods are numbered from 0" (int .) (int $.Values.replicaCount)) -}}
{{- end -}}
{{- end -}}
{{- join " " .Values.maintenance -}}
{{- else if .Values.maintenance -}}
all
{{- end -}}
{{- end }}

{{/* $given has the names of the variables with which the container started. */}}
{{- define "weir.maintenanceScript" -}}
if [[ $POD_MAINTENANCE = all || " $POD_MAINTENANCE " = *" ${POD_NAME##*-} "* ]]; then
  trap 'exit 0' TERM
  # Commands of kubectl exec lack this script's variables, but read this file.
  for name in ${!KAFKA_@}; do
    [[ " $given " != *" $name "* ]] || continue
    key=${name#KAFKA_} && key=${key//___/-} && key=${key//_/.}
    printf '%s=%s\n' "${key,,}" "${!name}"
  done >/mnt/shared/config/server.properties
  echo "$POD_NAME is in maintenance mode and runs no broker"
  while true; do sleep 1; done
fi
{{- end }}
