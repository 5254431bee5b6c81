{{- with .Values.httpRoute }}
{{- if .enabled }}
{{- if not .parentRefs }}
{{- fail "httpRoute.enabled requires httpRoute.parentRefs, such as [{name: public, namespace: gateways}]" }}
{{- end }}
{{- if not (or .hostnames $.Values.config.publicHosts) }}
{{- fail "httpRoute.enabled requires httpRoute.hostnames or config.publicHosts, because nodes reject unlisted host names" }}
{{- end }}
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ include "holdfast.fullname" $ }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "holdfast.labels" (dict "root" $ "component" "clients") | nindent 4 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  parentRefs:
    {{- toYaml .parentRefs | nindent 4 }}
  {{- with .hostnames }}
  hostnames:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    - backendRefs:
        - name: {{ include "holdfast.fullname" $ }}
          port: {{ $.Values.service.port }}
      {{- with .timeouts }}
      timeouts:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}
