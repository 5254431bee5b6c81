{{/* Rejects values with which scaling would be unsafe or could not work. */}}
{{- define "holdfast.checkScaling" -}}
{{- $replicas := int .Values.replicas -}}
{{- $auto := .Values.autoscaling -}}
{{- if .Values.scaler.enabled -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "holdfast.fullname" .) -}}
{{- if eq .Values.persistence.retentionPolicy.whenScaled "Delete" -}}
{{- fail "persistence.retentionPolicy.whenScaled=Delete could delete volumes that hold data: remove it, the scaler deletes unused volumes" -}}
{{- else if gt (max $replicas (ternary $auto.maxReplicas 0 $auto.enabled)) (int64 .Values.scaler.maxNodes) -}}
{{- fail "replicas or autoscaling.maxReplicas exceeds scaler.maxNodes: raise that value too" -}}
{{- else if and (lt $replicas 3) (gt (int (dig "spec" "replicas" 0 $live)) $replicas) -}}
{{- fail "a cluster cannot shrink below three nodes: set replicas to 3 or more" -}}
{{- end -}}
{{- end -}}
{{- if $auto.enabled -}}
{{- if not .Values.scaler.enabled -}}
{{- fail "autoscaling.enabled requires scaler.enabled" -}}
{{- else if or (lt $replicas 3) (gt (int $auto.minReplicas) (int $auto.maxReplicas)) -}}
{{- fail "autoscaling requires replicas of 3 or more, and a minReplicas that does not exceed maxReplicas" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The default shard count of a cluster that may grow to maxReplicas. Mirrors placement.ShardsFor. */}}
{{- define "holdfast.autoscalingShards" -}}
{{- $shards := 16 -}}
{{- range until 6 -}}
{{- if lt $shards (mul 4 (max $.Values.replicas $.Values.autoscaling.maxReplicas)) }}{{ $shards = mul $shards 2 }}{{ end -}}
{{- end -}}
{{- $shards -}}
{{- end -}}

{{- define "holdfast.scalerMetadata" -}}
name: {{ include "holdfast.fullname" . }}-scaler
namespace: {{ .Release.Namespace }}
labels:
  {{- include "holdfast.labels" (dict "root" . "component" "scaler") | nindent 2 }}
{{- end -}}
