{{- if not .Values.secret.existingSecret }}
{{- $hook := dict "root" $ "component" "make-secret" "hooks" "pre-install,pre-upgrade" "weight" -10 }}
# Generates the cluster key and the admin token once. Like the volumes, their Secrets are not part
# of the release and survive an uninstall.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "holdfast.hookMetadata" $hook | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "holdfast.hookMetadata" $hook | nindent 2 }}
rules:
  # RBAC cannot restrict create by resource name.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "holdfast.secretName" . }}, {{ include "holdfast.adminSecretName" . }}]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "holdfast.hookMetadata" (set $hook "weight" -9) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "holdfast.fullname" . }}-make-secret
subjects:
  - kind: ServiceAccount
    name: {{ include "holdfast.fullname" . }}-make-secret
    namespace: {{ .Release.Namespace }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "holdfast.hookMetadata" (set $hook "weight" -8) | nindent 2 }}
spec:
  backoffLimit: 4
  activeDeadlineSeconds: 240
  template:
    metadata:
      labels:
        {{- include "holdfast.jobLabels" $hook | nindent 8 }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ include "holdfast.fullname" . }}-make-secret
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- include "holdfast.scheduling" . | nindent 6 }}
      containers:
        - args:
            - make-secret
            - --name={{ include "holdfast.secretName" . }}
            - --admin-name={{ include "holdfast.adminSecretName" . }}
            - --namespace={{ .Release.Namespace }}
          {{- include "holdfast.jobContainer" . | nindent 10 }}
{{- end }}
