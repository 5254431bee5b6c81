# Writes a Counter object through one pod, and reads it through the other pods and the Service. The
# image must include the built-in Counter class. With authentication or TLS, or if the nodes do not
# serve that class, it checks through the admin API that every shard is available.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "holdfast.fullname" . }}-check
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "holdfast.labels" (dict "root" $ "component" "check") | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    {{- toYaml .Values.podSecurityContext | nindent 4 }}
  {{- include "holdfast.scheduling" . | nindent 2 }}
  {{- if include "holdfast.testUsesAdmin" . }}
  volumes:
    {{- include "holdfast.adminClientVolumes" . | nindent 4 }}
  containers:
    - args: [status]
      {{- include "holdfast.jobContainer" . | nindent 6 }}
      {{- include "holdfast.adminClient" . | nindent 6 }}
  {{- else }}
  containers:
    - args:
        - check
        {{- range until (ternary .Values.autoscaling.minReplicas .Values.replicas .Values.autoscaling.enabled | min .Values.replicas | int) }}
        - http://{{ include "holdfast.fullname" $ }}-{{ . }}.{{ include "holdfast.headless" $ }}:8080
        {{- end }}
        - http://{{ include "holdfast.fullname" . }}.{{ .Release.Namespace }}.svc:{{ .Values.service.port }}
      {{- include "holdfast.jobContainer" . | nindent 6 }}
  {{- end }}
