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

{{- define "holdfast.tlsSecretName" -}}
{{- default (printf "%s-peer-tls" (include "holdfast.fullname" .)) .Values.peerTLS.existingSecret -}}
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

{{/* The credentials volume. Takes (dict "root" $ "files" (list "…")). */}}
{{- define "holdfast.secretVolume" -}}
{{- $secret := .root.Values.secret -}}
{{- $keys := dict "cluster.key" "cluster.key" "admin.token" "admin.token" -}}
{{- if $secret.existingSecret -}}
{{- $keys = dict "cluster.key" $secret.clusterKeyKey "admin.token" $secret.adminTokenKey -}}
{{- end -}}
name: secret
secret:
  secretName: {{ include "holdfast.secretName" .root }}
  defaultMode: 0440
  items:
    {{- range .files }}
    - key: {{ get $keys . }}
      path: {{ . }}
    {{- end }}
{{- end -}}
