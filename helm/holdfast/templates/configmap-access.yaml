{{- with include "holdfast.accessFiles" . }}
# Authorization rules, public keys and hashes of tokens. Nodes reload them without a restart.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "holdfast.fullname" $ }}-access
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "holdfast.labels" (dict "root" $ "component" "node") | nindent 4 }}
data:
  {{- trim . | nindent 2 }}
{{- end }}
