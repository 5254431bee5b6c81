# Health checks, metrics and the admin API. This Service is separate so that exposing the public
# Service never exposes the admin listener, and so that each pod is scraped once.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.fullname" . }}-admin
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "holdfast.labels" (dict "root" $ "component" "operators") | nindent 4 }}
spec:
  type: ClusterIP
  ports:
    - name: admin
      port: 8081
      targetPort: admin
      appProtocol: {{ include "holdfast.scheme" .Values.adminTLS }}
  selector:
    {{- include "holdfast.selectorLabels" . | nindent 4 }}
