{{/* The environment of a node. Each HOLDFAST_ variable sets the flag of the same name. */}}
{{- define "holdfast.nodeEnv" -}}
- name: HOLDFAST_NAME
  valueFrom:
    fieldRef:
      fieldPath: metadata.name
- name: HOLDFAST_ADVERTISE
  valueFrom:
    fieldRef:
      fieldPath: status.podIP
- name: HOLDFAST_ZONE
  valueFrom:
    fieldRef:
      fieldPath: metadata.labels['{{ .Values.zoneLabel }}']
# Read from a ConfigMap, so that changing replicas does not restart every node.
- name: HOLDFAST_BOOTSTRAP_EXPECT
  valueFrom:
    configMapKeyRef:
      name: {{ include "holdfast.fullname" . }}
      key: bootstrap-expect
{{- if and .Values.scaler.enabled (not .Values.config.shards) }}
- name: HOLDFAST_SHARDS
  valueFrom:
    configMapKeyRef:
      name: {{ include "holdfast.fullname" . }}
      key: shards
      optional: true
{{- end }}
- name: POD_NAMESPACE
  valueFrom:
    fieldRef:
      fieldPath: metadata.namespace
- name: HOLDFAST_PUBLIC_HOST
  value: {{ include "holdfast.publicHosts" . | quote }}
{{ include "holdfast.fixedEnv" . }}
{{- range $name, $value := include "holdfast.configEnv" . | fromYaml }}
- name: {{ $name }}
  value: {{ $value | quote }}
{{- end }}
{{- range $name, $value := merge (include "holdfast.accessEnv" . | fromYaml) (include "holdfast.backupEnv" . | fromYaml) }}
{{- if $value }}
- name: {{ $name }}
  value: {{ $value | quote }}
{{- end }}
{{- end }}
{{- if or .Values.script.configMap .Values.script.path }}
- name: HOLDFAST_SCRIPT
  value: {{ .Values.script.configMap | empty | ternary .Values.script.path "/etc/holdfast/script/script.bundle" }}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "holdfast.fixedEnv" -}}
- name: HOLDFAST_DATA
  value: /data
- name: HOLDFAST_HTTP
  value: ":8080"
- name: HOLDFAST_ADMIN
  value: ":8081"
- name: HOLDFAST_PEER_ADDR
  value: ":7000"
- name: HOLDFAST_GOSSIP
  value: ":7946"
- name: HOLDFAST_JOIN
  value: {{ include "holdfast.headless" . }}:7946
- name: HOLDFAST_CLUSTER_KEY_FILE
  value: /etc/holdfast/secret/cluster.key
- name: HOLDFAST_ADMIN_TOKEN_FILE
  value: /etc/holdfast/admin/admin.token
{{- if .Values.peerTLS.enabled }}
- name: HOLDFAST_PEER_CERT
  value: /etc/holdfast/tls/tls.crt
- name: HOLDFAST_PEER_KEY
  value: /etc/holdfast/tls/tls.key
- name: HOLDFAST_PEER_CA
  value: /etc/holdfast/tls/ca.crt
- name: HOLDFAST_PEER_HOST
  value: {{ include "holdfast.peerHost" . }}
{{- end }}
- name: HOLDFAST_STOP_TIMEOUT
  value: {{ .Values.shutdown.stopTimeoutSeconds }}s
- name: HOLDFAST_CLOSE_SPREAD
  value: {{ .Values.shutdown.closeSpreadSeconds }}s
{{- end -}}

{{/* Allowed hosts: short Service names, the hosts of the Ingress, HTTPRoute and certificate, and config.publicHosts. */}}
{{- define "holdfast.publicHosts" -}}
{{- $name := include "holdfast.fullname" . -}}
{{- $hosts := list (printf "%s.$(POD_NAMESPACE)" $name) (printf "*.%s-headless" $name) (printf "*.%s-headless.$(POD_NAMESPACE)" $name) -}}
{{- if .Values.ingress.enabled }}{{ $hosts = concat $hosts (default list .Values.ingress.hosts) }}{{ end -}}
{{- if .Values.httpRoute.enabled }}{{ $hosts = concat $hosts (default list .Values.httpRoute.hostnames) }}{{ end -}}
{{- if (.Values.publicTLS).enabled }}{{ $hosts = concat $hosts (default list .Values.publicTLS.hosts) }}{{ end -}}
{{- concat $hosts (default list .Values.config.publicHosts) | uniq | join "," -}}
{{- end -}}

{{/* Maps .Values.config to environment variables, omitting empty values. */}}
{{- define "holdfast.configEnv" -}}
{{- range $key, $value := omit .Values.config "maxMemoryBytes" "origins" "publicHosts" "trustedProxies" "trustedBackends" "trustedHeaders" "builtinClasses" }}
{{- if $value }}
HOLDFAST_{{ $key | snakecase | upper }}: {{ kindIs "float64" $value | ternary ($value | int64) $value | toString | quote }}
{{- end }}
{{- end }}
{{- with include "holdfast.maxMemoryBytes" . }}
HOLDFAST_MAX_MEMORY_BYTES: {{ . | quote }}
{{- end }}
{{- with .Values.config.origins }}
HOLDFAST_ORIGIN: {{ join "," . | quote }}
{{- end }}
{{- with .Values.config.trustedBackends }}
HOLDFAST_TRUSTED_BACKENDS: {{ join "," . | quote }}
{{- end }}
{{- with .Values.config.builtinClasses }}
HOLDFAST_BUILTIN_CLASSES: {{ join "," . | quote }}
{{- end }}
{{- with .Values.config.trustedHeaders }}
{{- if not $.Values.config.trustedProxies }}{{ fail "config.trustedHeaders requires config.trustedProxies" }}{{ end }}
HOLDFAST_TRUSTED_HEADERS: {{ join "," . | quote }}
{{- end }}
{{- with .Values.config.trustedProxies }}
HOLDFAST_TRUSTED_PROXIES: {{ join "," . | quote }}
{{- end }}
{{- end -}}

{{/* Maps .Values.backup and .Values.restore to environment variables, some of which may be empty. */}}
{{- define "holdfast.backupEnv" -}}
{{- with .Values.backup }}
{{- if .location }}
HOLDFAST_BACKUP_TO: {{ .location | quote }}
HOLDFAST_BACKUP_RECIPIENT: {{ join "," .recipients | quote }}
HOLDFAST_BACKUP_INTERVAL: {{ .interval | quote }}
HOLDFAST_BACKUP_RETENTION: {{ .retention | quote }}
HOLDFAST_BACKUP_RPO: {{ .rpo | quote }}
{{- end }}
{{- end }}
{{- with .Values.restore }}
{{- if .location }}
HOLDFAST_RESTORE_FROM: {{ .location | quote }}
HOLDFAST_RESTORE_AT: {{ .at | quote }}
HOLDFAST_RESTORE_BACKUP: {{ .backup | quote }}
HOLDFAST_RESTORE_CLUSTER: {{ .cluster | quote }}
{{- if .identitySecret }}
HOLDFAST_RESTORE_IDENTITY_FILE: /etc/holdfast/restore/identity
{{- end }}
{{- if .oldKeySecret }}
HOLDFAST_RESTORE_OLD_KEY_FILE: /etc/holdfast/restore-key/key
{{- end }}
{{- if .skipSecrets }}
HOLDFAST_RESTORE_SKIP_SECRETS: "true"
{{- end }}
{{- else if or .at .backup .cluster .identitySecret .oldKeySecret .skipSecrets }}
{{- fail "restore.location is empty, so the cluster would start without data: set it, or remove the other values of restore" }}
{{- end }}
{{- end }}
{{- end -}}
