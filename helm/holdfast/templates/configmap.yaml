# Startup settings that can change without restarting the nodes.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "holdfast.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "holdfast.labels" (dict "root" $ "component" "node") | nindent 4 }}
data:
  # Ignored once the cluster has formed.
  bootstrap-expect: {{ .Values.replicas | quote }}
  {{- if .Values.autoscaling.enabled }}
  shards: {{ include "holdfast.autoscalingShards" . | quote }}
  {{- end }}
