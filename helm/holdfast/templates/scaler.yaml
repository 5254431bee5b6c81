{{- include "holdfast.checkScaling" . }}
{{- if .Values.scaler.enabled }}
{{- $name := include "holdfast.fullname" . }}
{{- $scaler := dict "root" $ "component" "scaler" }}
{{- $pods := list }}
{{- $claims := list }}
{{- range until (int .Values.scaler.maxNodes) }}
{{- $pods = append $pods (printf "%s-%d" $name .) }}
{{- $claims = append $claims (printf "data-%s-%d" $name .) }}
{{- end }}
apiVersion: holdfast.dev/v1alpha1
kind: HoldfastCluster
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "holdfast.labels" $scaler | nindent 4 }}
spec:
  initialReplicas: {{ .Values.replicas }}
  {{- if not .Values.autoscaling.enabled }}
  replicas: {{ .Values.replicas }}
  {{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "holdfast.scalerMetadata" . | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "holdfast.scalerMetadata" . | nindent 2 }}
rules:
  - apiGroups: [holdfast.dev]
    resources: [holdfastclusters, holdfastclusters/status]
    resourceNames: [{{ $name }}]
    verbs: [get, patch]
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ $name }}]
    verbs: [get]
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [{{ $name }}]
    verbs: [patch]
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [{{ join ", " $pods }}]
    verbs: [get, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    resourceNames: [{{ join ", " $claims }}]
    verbs: [patch, delete]
  # RBAC cannot restrict a list by label.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "holdfast.scalerMetadata" . | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}-scaler
subjects:
  - kind: ServiceAccount
    name: {{ $name }}-scaler
    namespace: {{ .Release.Namespace }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "holdfast.scalerMetadata" . | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "holdfast.jobLabels" $scaler | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "holdfast.jobLabels" $scaler | nindent 8 }}
    spec:
      serviceAccountName: {{ $name }}-scaler
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- include "holdfast.scheduling" . | nindent 6 }}
      containers:
        - args:
            - scaler
            - --name={{ $name }}
            - --max-nodes={{ .Values.scaler.maxNodes }}
            - --metrics=:8081
          ports:
            - name: metrics
              containerPort: 8081
          livenessProbe:
            httpGet:
              path: /metrics
              port: metrics
            periodSeconds: 30
            timeoutSeconds: 10
          {{- include "holdfast.jobContainer" . | nindent 10 }}
          {{- include "holdfast.adminClient" . | nindent 10 }}
      volumes:
        {{- $volumes := include "holdfast.adminClientVolumes" . | fromYamlArray }}
        {{- with .Values.scaler.tokenSecret }}
        {{- $_ := set (first $volumes).secret "secretName" . }}
        {{- $_ := set (first $volumes).secret "items" (list (dict "key" "admin.token" "path" "admin.token")) }}
        {{- end }}
        {{- toYaml $volumes | nindent 8 }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}-scaler
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "holdfast.monitoringLabels" (dict "root" $ "labels" .Values.serviceMonitor.labels) | nindent 4 }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "holdfast.jobLabels" $scaler | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
{{- end }}
{{- end }}
