{{- with .Values.autoscaling }}
{{- if and .enabled (not .external) }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ include "holdfast.fullname" $ }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "holdfast.labels" (dict "root" $ "component" "scaler") | nindent 4 }}
spec:
  scaleTargetRef:
    apiVersion: holdfast.dev/v1alpha1
    kind: HoldfastCluster
    name: {{ include "holdfast.fullname" $ }}
  minReplicas: {{ .minReplicas }}
  maxReplicas: {{ .maxReplicas }}
  metrics:
    {{- toYaml .metrics | nindent 4 }}
  {{- with .behavior }}
  behavior:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}
