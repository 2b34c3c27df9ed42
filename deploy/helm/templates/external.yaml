{{- if (.Values.external).type }}
{{- $external := .Values.external }}
{{- $count := int .Values.replicaCount }}
{{- $hosts := $external.hosts | default list }}
{{- $known := compact $hosts }}
{{- if include "weir.customListeners" . }}
{{- fail "external.type conflicts with the listeners in extraEnv: remove one" }}
{{- end }}
{{- if not (hasPrefix (join "," $known) (join "," $hosts)) }}
{{- fail "external.hosts has an empty entry before an address: only the last entries may be empty" }}
{{- end }}
{{- if and $known (eq $external.type "LoadBalancer") }}
{{- $used := list }}
{{- range until $count }}{{ $used = append $used (index $known (mod . (len $known)) | replace "%d" (toString .)) }}{{ end }}
{{- if lt (len (uniq $used)) $count }}
{{- fail (printf "external.hosts needs a different address for each of the %d load balancers: list them, or use %%d for the pod's number" $count) }}
{{- end }}
{{- $count = max $count (len $hosts) | int }}
{{- end }}
{{- range $n := until $count }}
---
# Clients must reach each broker. It can lead partitions before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "weir.fullname" $ }}-ext-{{ $n }}
  labels: {{- include "weir.labels" $ | nindent 4 }}
    app.kubernetes.io/component: external
  {{- with $external.annotations }}
  annotations: {{- toJson . | replace "%d" (toString $n) | nindent 4 }}
  {{- end }}
spec:
  type: {{ $external.type }}
  publishNotReadyAddresses: true
  {{- with $external.sourceRanges }}
  {{- if ne $external.type "LoadBalancer" }}
  {{- fail "external.sourceRanges applies only to external.type=LoadBalancer: remove it, and use a firewall" }}
  {{- end }}
  loadBalancerSourceRanges: {{- toYaml . | nindent 4 }}
  {{- end }}
  selector: {{- include "weir.labels" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ include "weir.fullname" $ }}-{{ $n }}
  ports:
    - name: external
      port: 9095
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add (include "weir.firstNodePort" $) $n }}
      {{- end }}
{{- end }}
{{- end }}
