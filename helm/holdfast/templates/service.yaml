# Routes client traffic to ready pods.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "holdfast.labels" (dict "root" $ "component" "clients") | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  ports:
    - name: http
      port: {{ .Values.service.port }}
      targetPort: http
      appProtocol: {{ include "holdfast.scheme" .Values.publicTLS }}
  selector:
    {{- include "holdfast.selectorLabels" . | nindent 4 }}
