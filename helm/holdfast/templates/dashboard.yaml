{{- with .Values.dashboard }}
{{- if .enabled }}
# Grafana's sidecar discovers this ConfigMap by its labels.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "holdfast.fullname" $ }}-dashboard
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "holdfast.monitoringLabels" (dict "root" $ "labels" .labels) | nindent 4 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  holdfast.json: |-
    {{- $.Files.Get "files/dashboard.json" | trim | nindent 4 }}
{{- end }}
{{- end }}
