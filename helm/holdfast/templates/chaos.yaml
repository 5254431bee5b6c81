{{- with .Values.chaos }}
{{- if .enabled }}
{{- if or (include "holdfast.publicIsSecured" $) ($.Values.adminTLS).enabled }}
{{- fail "the chaos Job supports neither auth, publicTLS nor adminTLS: run it against a release without them" }}
{{- else if not (has "all" (default (list "all") $.Values.config.builtinClasses)) }}
{{- fail "the chaos Job needs all built-in classes: remove config.builtinClasses" }}
{{- end }}
{{- $chaos := dict "root" $ "component" "chaos" }}
{{- $name := include "holdfast.fullname" $ }}
{{- $replicas := int $.Values.replicas }}
{{- $grows := has "scale" .allow }}
{{- if and $grows (or $.Values.autoscaling.enabled (not $.Values.scaler.enabled)) }}
{{- fail "scale in chaos.allow requires scaler.enabled, and conflicts with autoscaling.enabled" }}
{{- end }}
{{- $nodes := list }}
{{- range until (ternary (add1 $replicas) $replicas $grows | max (ternary $.Values.autoscaling.maxReplicas 0 $.Values.autoscaling.enabled) | int) }}
{{- $nodes = append $nodes (printf "%s-%d" $name .) }}
{{- end }}
# Injects faults under load and checks the guarantees. The Role grants only the permissions that
# chaos.allow requires, limited to this release where RBAC allows it.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "holdfast.chaosMetadata" $chaos | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "holdfast.chaosMetadata" $chaos | nindent 2 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ $name }}]
    verbs: [get]
  - apiGroups: [""]
    resources: [pods]
    resourceNames:
      {{- toYaml $nodes | nindent 6 }}
    verbs: [get, delete]
  {{- if has "processes" .allow }}
  - apiGroups: [""]
    resources: [pods/ephemeralcontainers]
    resourceNames:
      {{- toYaml $nodes | nindent 6 }}
    verbs: [patch]
  {{- end }}
  {{- if has "volumes" .allow }}
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    resourceNames:
      {{- range $nodes }}
      - data-{{ . }}
      {{- end }}
    verbs: [delete]
  {{- end }}
  {{- if $grows }}
  - apiGroups: [holdfast.dev]
    resources: [holdfastclusters/scale]
    resourceNames: [{{ $name }}]
    verbs: [patch]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ $name }}-chaos]
    verbs: [get, patch]
  {{- end }}
  {{- if has "network" .allow }}
  # These permissions cannot be restricted by resource name.
  - apiGroups: [chaos-mesh.org]
    resources: [networkchaos]
    verbs: [create, get, list, delete]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "holdfast.chaosMetadata" $chaos | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}-chaos
subjects:
  - kind: ServiceAccount
    name: {{ $name }}-chaos
    namespace: {{ $.Release.Namespace }}
{{- if $grows }}
---
# Records the temporary node of a scale fault, so that the next run can remove it after a crash.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "holdfast.chaosMetadata" $chaos | nindent 2 }}
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "holdfast.chaosMetadata" $chaos | nindent 2 }}
spec:
  # Without a schedule, the CronJob is only a template for `kubectl create job --from`.
  schedule: {{ default "0 0 1 1 *" .schedule | quote }}
  suspend: {{ empty .schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels:
        {{- include "holdfast.labels" $chaos | nindent 8 }}
    spec:
      backoffLimit: 0 # a retry could hide a violation
      template:
        metadata:
          labels:
            {{- include "holdfast.jobLabels" $chaos | nindent 12 }}
        spec:
          restartPolicy: Never
          serviceAccountName: {{ $name }}-chaos
          automountServiceAccountToken: true
          enableServiceLinks: false
          terminationGracePeriodSeconds: 600 # time to undo active faults
          securityContext:
            {{- toYaml $.Values.podSecurityContext | nindent 12 }}
          {{- include "holdfast.scheduling" $ | nindent 10 }}
          containers:
            - name: chaos
              image: {{ include "holdfast.chaosImage" $ }}
              imagePullPolicy: {{ $.Values.image.pullPolicy }}
              args:
                - --kubernetes={{ $name }}
                - --admin-token-file=/etc/holdfast/admin/admin.token
                - --output=/report
                {{- if has "processes" .allow }}
                - --image={{ include "holdfast.chaosImage" $ }}
                {{- end }}
                {{- with .args }}
                {{- toYaml . | nindent 16 }}
                {{- end }}
              terminationMessagePolicy: FallbackToLogsOnError
              resources:
                {{- toYaml .resources | nindent 16 }}
              securityContext:
                {{- toYaml $.Values.securityContext | nindent 16 }}
              volumeMounts:
                - name: admin
                  mountPath: /etc/holdfast/admin
                  readOnly: true
                - name: report
                  mountPath: /report
                - name: tmp
                  mountPath: /tmp
          volumes:
            {{- include "holdfast.adminClientVolumes" $ | nindent 12 }}
            - name: report
              {{- if .reportClaim }}
              persistentVolumeClaim:
                claimName: {{ .reportClaim }}
              {{- else }}
              emptyDir: {}
              {{- end }}
            - name: tmp
              emptyDir: {}
{{- end }}
{{- end }}

{{- define "holdfast.chaosMetadata" -}}
name: {{ include "holdfast.fullname" .root }}-chaos
namespace: {{ .root.Release.Namespace }}
labels:
  {{- include "holdfast.labels" . | nindent 2 }}
{{- end -}}

{{- define "holdfast.chaosImage" -}}
{{- with .Values.chaos.image -}}
{{- if .digest -}}
{{- printf "%s@%s" .repository .digest -}}
{{- else -}}
{{- printf "%s:%s" .repository (coalesce .tag $.Values.image.tag $.Chart.AppVersion) -}}
{{- end -}}
{{- end -}}
{{- end -}}
