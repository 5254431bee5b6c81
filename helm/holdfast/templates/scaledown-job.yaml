{{- if .Values.scaleDown.enabled }}
{{- $hook := dict "root" $ "component" "scale-down" "hooks" "pre-upgrade,pre-rollback" "weight" 0 }}
# Decommissions the excess nodes before the StatefulSet shrinks. If the Job fails, Helm leaves the
# release unchanged.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "holdfast.hookMetadata" $hook | nindent 2 }}
spec:
  backoffLimit: 3
  # Exit codes 1 and 2 come from the command itself, so a retry would not help.
  podFailurePolicy:
    rules:
      - action: FailJob
        onExitCodes:
          operator: In
          values: [1, 2]
  activeDeadlineSeconds: {{ add .Values.scaleDown.timeoutSeconds 30 }}
  template:
    metadata:
      labels:
        {{- include "holdfast.jobLabels" $hook | nindent 8 }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- include "holdfast.scheduling" . | nindent 6 }}
      containers:
        - args:
            - scale-down
            - --prefix={{ include "holdfast.fullname" . }}-
            - --replicas={{ .Values.replicas }}
            - --timeout={{ .Values.scaleDown.timeoutSeconds }}s
            {{- if .Values.scaleDown.force }}
            - --force
            {{- end }}
          {{- include "holdfast.jobContainer" . | nindent 10 }}
          {{- include "holdfast.adminClient" . | nindent 10 }}
      volumes:
        {{- include "holdfast.adminClientVolumes" . | nindent 8 }}
{{- end }}
