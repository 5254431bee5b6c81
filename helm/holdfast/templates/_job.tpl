{{/*
Metadata of a hook. Takes (dict "root" $ "component" "…" "hooks" "…" "weight" n).
Hooks run in weight order, before Helm applies the other resources.
*/}}
{{- define "holdfast.hookMetadata" -}}
name: {{ include "holdfast.fullname" .root }}-{{ .component }}
namespace: {{ .root.Release.Namespace }}
labels:
  {{- include "holdfast.labels" . | nindent 2 }}
annotations:
  helm.sh/hook: {{ .hooks }}
  helm.sh/hook-weight: {{ .weight | quote }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  helm.sh/hook-output-log-policy: hook-failed
{{- end -}}

{{/* Labels of a pod that is not a node, which the NetworkPolicy selects. Takes (dict "root" $ "component" "…"). */}}
{{- define "holdfast.jobLabels" -}}
app.kubernetes.io/name: {{ include "holdfast.name" .root }}
app.kubernetes.io/instance: {{ .root.Release.Name }}
app.kubernetes.io/component: {{ .component }}
{{- end -}}

{{/* The container of a hook or the scaler, without its arguments. */}}
{{- define "holdfast.jobContainer" -}}
name: holdfast
image: {{ include "holdfast.image" . }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
resources:
  requests:
    cpu: 10m
    memory: 32Mi
  limits:
    memory: 128Mi
securityContext:
  {{- toYaml .Values.securityContext | nindent 2 }}
{{- end -}}
