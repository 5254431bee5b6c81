{{/* The node's fixed timeout for shard handover during shutdown. */}}
{{- define "holdfast.handOverSeconds" -}}10{{- end -}}

{{/* The grace period covers every phase of a graceful shutdown. */}}
{{- define "holdfast.terminationGracePeriodSeconds" -}}
{{- with .Values.shutdown -}}
{{- add .preStopSleepSeconds (include "holdfast.handOverSeconds" $ | int) .stopTimeoutSeconds .closeSpreadSeconds .marginSeconds -}}
{{- end -}}
{{- end -}}
