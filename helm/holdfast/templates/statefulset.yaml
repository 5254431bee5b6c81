apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "holdfast.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "holdfast.labels" (dict "root" $ "component" "node") | nindent 4 }}
spec:
  {{- if not .Values.scaler.enabled }}
  replicas: {{ .Values.replicas }}
  {{- end }}
  serviceName: {{ include "holdfast.fullname" . }}-headless
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  updateStrategy:
    {{- $strategy := deepCopy .Values.updateStrategy }}
    {{- if eq $strategy.type "RollingUpdate" }}
    # Always set the partition, even to 0. Without it, a rollback can loop forever: Kubernetes
    # recreates a pod from the wrong revision and then deletes it again.
    {{- $strategy = merge $strategy (dict "rollingUpdate" (dict "partition" 0)) }}
    {{- end }}
    {{- toYaml $strategy | nindent 4 }}
  persistentVolumeClaimRetentionPolicy:
    {{- toYaml .Values.persistence.retentionPolicy | nindent 4 }}
  selector:
    matchLabels:
      {{- include "holdfast.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "holdfast.podLabels" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "holdfast.fullname" . }}
      # Nodes do not use the Kubernetes API. Service links would add HOLDFAST_* variables that could
      # collide with the node's configuration.
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- if and .Values.chaos.enabled .Values.chaos.shareProcessNamespace }}
      shareProcessNamespace: true # PID 1 ignores SIGSTOP from inside its namespace
      {{- end }}
      terminationGracePeriodSeconds: {{ include "holdfast.terminationGracePeriodSeconds" . }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- include "holdfast.scheduling" . | nindent 6 }}
      {{- with include "holdfast.spread" . }}
      topologySpreadConstraints:
        {{- . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: holdfast
          image: {{ include "holdfast.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - serve
            {{- with .Values.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            {{- include "holdfast.nodeEnv" . | nindent 12 }}
          {{- with .Values.backup.credentialsSecret }}
          envFrom:
            - secretRef:
                name: {{ . }}
          {{- end }}
          ports:
            - name: http
              containerPort: 8080
            - name: admin
              containerPort: 8081
            - name: peer
              containerPort: 7000
            - name: gossip
              containerPort: 7946
            - name: gossip-udp
              containerPort: 7946
              protocol: UDP
          startupProbe:
            httpGet:
              path: /startupz
              port: admin
              {{- if (.Values.adminTLS).enabled }}
              scheme: HTTPS
              {{- end }}
            {{- toYaml .Values.probes.startup | nindent 12 }}
          readinessProbe:
            httpGet:
              path: /readyz
              port: admin
              {{- if (.Values.adminTLS).enabled }}
              scheme: HTTPS
              {{- end }}
            {{- toYaml .Values.probes.readiness | nindent 12 }}
          livenessProbe:
            httpGet:
              path: /livez
              port: admin
              {{- if (.Values.adminTLS).enabled }}
              scheme: HTTPS
              {{- end }}
            {{- toYaml .Values.probes.liveness | nindent 12 }}
          {{- with .Values.shutdown.preStopSleepSeconds }}
          lifecycle:
            preStop:
              sleep:
                seconds: {{ . }}
          {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /data
            - name: secret
              mountPath: /etc/holdfast/secret
              readOnly: true
            {{- range $name, $_ := include "holdfast.accessVolumes" . | fromYaml }}
            - name: {{ $name }}
              mountPath: /etc/holdfast/{{ $name }}
              readOnly: true
            {{- end }}
            {{- if .Values.peerTLS.enabled }}
            - name: tls
              mountPath: /etc/holdfast/tls
              readOnly: true
            {{- end }}
            {{- if .Values.script.configMap }}
            # Mount the directory, because Kubernetes does not update subPath mounts.
            - name: script
              mountPath: /etc/holdfast/script
              readOnly: true
            {{- end }}
            {{- if .Values.restore.oldKeySecret }}
            - name: restore-key
              mountPath: /etc/holdfast/restore-key
              readOnly: true
            {{- end }}
            {{- if .Values.restore.identitySecret }}
            - name: restore
              mountPath: /etc/holdfast/restore
              readOnly: true
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: secret
          secret:
            secretName: {{ include "holdfast.secretName" . }}
            defaultMode: 0440
            items:
              - key: {{ .Values.secret.existingSecret | empty | ternary "cluster.key" .Values.secret.clusterKeyKey }}
                path: cluster.key
        {{- range $name, $source := include "holdfast.accessVolumes" . | fromYaml }}
        - name: {{ $name }}
          {{- toYaml $source | nindent 10 }}
        {{- end }}
        {{- if .Values.peerTLS.enabled }}
        - name: tls
          secret:
            secretName: {{ include "holdfast.tlsSecretName" (dict "root" $ "listener" "peer") }}
            defaultMode: 0440
        {{- end }}
        {{- if .Values.script.configMap }}
        - name: script
          configMap:
            name: {{ .Values.script.configMap }}
            items:
              - key: {{ .Values.script.key }}
                path: script.bundle
        {{- end }}
        {{- with .Values.restore.oldKeySecret }}
        - name: restore-key
          secret:
            secretName: {{ . }}
            defaultMode: 0440
            items:
              - key: key
                path: key
        {{- end }}
        {{- with .Values.restore.identitySecret }}
        - name: restore
          secret:
            secretName: {{ . }}
            defaultMode: 0440
            items:
              - key: identity
                path: identity
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          {{- include "holdfast.selectorLabels" . | nindent 10 }}
          {{- if .Values.scaler.enabled }}
          # This label is immutable, so Kubernetes rejects a change of scaler.enabled, which would
          # reset the number of pods.
          holdfast.dev/scaled-by: {{ include "holdfast.fullname" . }}
          {{- end }}
        {{- with .Values.persistence.annotations }}
        annotations:
          {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClassName }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
