{{/* Rejects a harmful upgrade, and returns the StatefulSet's annotations, with which the next upgrade
compares. The arguments are the root context and the text whose change restarts pods.

An override specifies a revision, because --reuse-values would keep a plain "true" forever. */}}
{{- define "weir.guards" -}}
{{- $checksum := last . | sha256sum | trunc 16 -}}
weir/rollout-checksum: {{ quote $checksum }}
{{- with first . }}
{{- $name := include "weir.fullname" . }}
{{- $release := .Release }}
{{- $overrides := list "true" (toString .Release.Revision) }}
{{- $mayShrink := has (toString .Values.allowScaleDown) $overrides }}
{{- $count := int .Values.replicaCount }}
{{- $set := dict }}
{{- if .Release.IsUpgrade }}{{ $set = lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}{{ end }}

{{- if $set }}
  {{- $annotations := $set.metadata.annotations | default dict }}
  {{- $data := (lookup "v1" "ConfigMap" .Release.Namespace $name).data | default dict }}
  {{- $stopped := eq (include "weir.maintenance" .) "all" }}

  {{- /* The counts differ after kubectl scale, or an upgrade that has changed only some objects. */}}
  {{- $brokers := max (get $annotations "weir/brokers") $data.replicaCount $set.spec.replicas | int }}
  {{- if lt $count $brokers }}
    {{- if and (or $count $set.spec.replicas) (not (or $stopped $mayShrink)) }}
      {{- fail (printf "this upgrade would scale %s down from %d to %d brokers without moving their data: pass your values or --reuse-values; to scale down, first run \"weir brokers remove\", and add --set allowScaleDown=%d (this revision)" $name $brokers $count .Release.Revision) }}
    {{- end }}
    {{- /* While no broker runs, the count is kept for the upgrade that starts them again. */}}
    {{- if or (not $count) (not $mayShrink) }}
weir/brokers: {{ quote $brokers }}
    {{- end }}
  {{- end }}

  {{- $rolls := and (ne $checksum (get $annotations "weir/rollout-checksum")) (ne (toString (.Values.updateStrategy).type) "OnDelete") }}
  {{- if and $rolls (not (or $stopped (eq (get $data "maintenance") "all") (has (toString .Values.allowUnready) $overrides))) }}
    {{- $unready := list }}
    {{- range min $count $set.spec.replicas | int | until }}
      {{- $podName := printf "%s-%d" $name . }}
      {{- $pod := lookup "v1" "Pod" $release.Namespace $podName }}
      {{- $ready := false }}
      {{- range ($pod.status).conditions }}{{ if eq .type "Ready" }}{{ $ready = eq .status "True" }}{{ end }}{{ end }}
      {{- if or (not $ready) ($pod.metadata).deletionTimestamp }}{{ $unready = append $unready $podName }}{{ end }}
    {{- end }}
    {{- with $unready }}
      {{- $advice := ternary "end maintenance mode in a separate upgrade" "wait for them" (hasKey $data "maintenance") }}
      {{- if lt (len .) (min $count $set.spec.replicas) }}
        {{- $advice = print $advice "; if the upgrade is their fix, use updateStrategy.type=OnDelete (see docs/operate/kubernetes.md)" }}
      {{- end }}
      {{- fail (printf "this upgrade would restart brokers while pods are not ready (%s), which can stop the cluster: %s; to upgrade anyway, add --set allowUnready=%d (this revision), and then delete them" (join ", " .) $advice $release.Revision) }}
    {{- end }}
  {{- end }}

{{- else if and .Release.IsUpgrade (not $mayShrink) }}
  {{- /* An upgrade that has lost fullnameOverride removes all brokers. */}}
  {{- $chart := include "weir.dnsName" .Chart.Name }}
  {{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
    {{- if and (eq (dig "annotations" "meta.helm.sh/release-name" "" .metadata) $release.Name) (eq (dig "labels" "app.kubernetes.io/name" "" .metadata) $chart) }}
      {{- fail (printf "this upgrade would replace %s with the empty cluster %s: pass your values or --reuse-values; to replace it, add --set allowScaleDown=%d (this revision)" .metadata.name $name $release.Revision) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
