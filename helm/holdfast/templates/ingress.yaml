{{- with .Values.ingress }}
{{- if .enabled }}
{{- $seconds := .timeoutSeconds | int }}
{{/* Keep idle WebSockets open, and leave the body size limit to the nodes. */}}
{{- $forSockets := dict
  "nginx.ingress.kubernetes.io/proxy-read-timeout" (toString $seconds)
  "nginx.ingress.kubernetes.io/proxy-send-timeout" (toString $seconds)
  "nginx.ingress.kubernetes.io/proxy-body-size" "0"
  "haproxy-ingress.github.io/timeout-tunnel" (printf "%ds" $seconds)
  "haproxy.org/timeout-tunnel" (printf "%ds" $seconds)
}}
{{- if ($.Values.publicTLS).enabled }}
{{- $forSockets = merge $forSockets (dict
  "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS"
  "haproxy-ingress.github.io/backend-protocol" "h1-ssl"
  "haproxy.org/server-ssl" "true"
) }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "holdfast.fullname" $ }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "holdfast.labels" (dict "root" $ "component" "clients") | nindent 4 }}
  annotations:
    {{- toYaml (merge (default dict .annotations | deepCopy) $forSockets) | nindent 4 }}
spec:
  {{- with .className }}
  ingressClassName: {{ . }}
  {{- end }}
  rules:
    {{- range .hosts }}
    - host: {{ . | quote }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ include "holdfast.fullname" $ }}
                port:
                  name: http
    {{- else }}
    {{- fail "ingress.enabled requires at least one host name in ingress.hosts" }}
    {{- end }}
  {{- with .tls }}
  tls:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}
