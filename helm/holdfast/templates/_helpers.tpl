{{/* Resource names are truncated to leave room for suffixes. */}}
{{- define "holdfast.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 48 | trimSuffix "-" -}}
{{- end -}}

{{- define "holdfast.fullname" -}}
{{- $name := include "holdfast.name" . -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 48 | trimSuffix "-" -}}
{{- else if contains $name .Release.Name -}}
{{- .Release.Name | trunc 48 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name $name | trunc 48 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}

{{- define "holdfast.headless" -}}
{{- printf "%s-headless.%s.svc" (include "holdfast.fullname" .) .Release.Namespace -}}
{{- end -}}

{{- define "holdfast.secretName" -}}
{{- default (printf "%s-secret" (include "holdfast.fullname" .)) .Values.secret.existingSecret -}}
{{- end -}}

{{- define "holdfast.adminSecretName" -}}
{{- with .Values.secret -}}
{{- if and .existingAdminSecret (not .existingSecret) -}}
{{- fail "secret.existingAdminSecret requires secret.existingSecret" -}}
{{- end -}}
{{- coalesce .existingAdminSecret .existingSecret (printf "%s-admin-token" (include "holdfast.fullname" $)) -}}
{{- end -}}
{{- end -}}

{{/* The Secret with a listener's certificate. Takes (dict "root" $ "listener" "peer", "public" or "admin"). */}}
{{- define "holdfast.tlsSecretName" -}}
{{- $tls := get .root.Values (print .listener "TLS") -}}
{{- default (printf "%s-%s-tls" (include "holdfast.fullname" .root) .listener) $tls.existingSecret -}}
{{- end -}}

{{- define "holdfast.adminHost" -}}
{{- printf "%s-admin.%s.svc" (include "holdfast.fullname" .) .Release.Namespace -}}
{{- end -}}

{{- define "holdfast.peerHost" -}}
{{- default (include "holdfast.headless" .) .Values.peerTLS.host -}}
{{- end -}}

{{- define "holdfast.image" -}}
{{- with .Values.image -}}
{{- if .digest -}}
{{- printf "%s@%s" .repository .digest -}}
{{- else -}}
{{- printf "%s:%s" .repository (default $.Chart.AppVersion .tag) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Selector labels of the node pods. Selectors are immutable, so these must never change. */}}
{{- define "holdfast.selectorLabels" -}}
app.kubernetes.io/name: {{ include "holdfast.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/component: node
{{- end -}}

{{/*
Labels of a resource. Takes (dict "root" $ "component" "…"). The chart's labels override
commonLabels.
*/}}
{{- define "holdfast.labels" -}}
{{- $labels := dict
  "helm.sh/chart" (printf "%s-%s" .root.Chart.Name .root.Chart.Version | replace "+" "_" | trunc 63 | trimSuffix "-")
  "app.kubernetes.io/name" (include "holdfast.name" .root)
  "app.kubernetes.io/instance" .root.Release.Name
  "app.kubernetes.io/component" .component
  "app.kubernetes.io/version" .root.Chart.AppVersion
  "app.kubernetes.io/managed-by" .root.Release.Service
-}}
{{- toYaml (merge $labels (default dict .root.Values.commonLabels)) -}}
{{- end -}}

{{/* Labels of the node pods. They omit versions, so that a chart upgrade alone restarts no pod. */}}
{{- define "holdfast.podLabels" -}}
{{- toYaml (merge (include "holdfast.selectorLabels" . | fromYaml) (default dict .Values.podLabels)) -}}
{{- end -}}
