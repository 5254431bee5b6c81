{{- with .Values.serviceMonitor }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "holdfast.fullname" $ }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "holdfast.monitoringLabels" (dict "root" $ "labels" .labels) | nindent 4 }}
spec:
  # Makes the job label independent of the release name.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ include "holdfast.name" $ }}
      app.kubernetes.io/instance: {{ $.Release.Name }}
      app.kubernetes.io/component: operators
  endpoints:
    - port: admin
      path: /metrics
      {{- if ($.Values.adminTLS).enabled }}
      scheme: https
      tlsConfig:
        serverName: {{ include "holdfast.adminHost" $ }}
        ca:
          secret:
            name: {{ include "holdfast.tlsSecretName" (dict "root" $ "listener" "admin") }}
            key: ca.crt
      {{- end }}
      {{- with .interval }}
      interval: {{ . }}
      {{- end }}
      {{- with .scrapeTimeout }}
      scrapeTimeout: {{ . }}
      {{- end }}
      {{- with .relabelings }}
      relabelings:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .metricRelabelings }}
      metricRelabelings:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}

{{/* Labels of a monitoring resource. Takes (dict "root" $ "labels" {…}). */}}
{{- define "holdfast.monitoringLabels" -}}
{{- $own := include "holdfast.labels" (dict "root" .root "component" "monitoring") | fromYaml -}}
{{- toYaml (merge $own (default dict .labels)) -}}
{{- end -}}
