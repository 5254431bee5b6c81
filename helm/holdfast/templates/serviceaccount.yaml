# Has no permissions. It keeps the nodes from using the default ServiceAccount.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "holdfast.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "holdfast.labels" (dict "root" $ "component" "node") | nindent 4 }}
automountServiceAccountToken: false
