{{/*
Authentication, admin tokens and TLS. These templates accept values that lack their sections, because
`helm upgrade --reuse-values` does not add the defaults of a newer chart.
*/}}

{{/* The value of --auth. Each method is enabled by its settings, so none of them can be ignored. */}}
{{- define "holdfast.authModes" -}}
{{- $auth := default dict .Values.auth -}}
{{- $jwt := default dict $auth.jwt -}}
{{- $modes := list -}}
{{- if $auth.guests }}{{ $modes = append $modes "guests" }}{{ end -}}
{{- if $auth.issued }}{{ $modes = append $modes "issued" }}{{ end -}}
{{- if and $auth.tokenLifetime (not $modes) -}}
{{- fail "auth.tokenLifetime requires auth.guests or auth.issued" -}}
{{- end -}}
{{- if or $jwt.issuer $jwt.existingSecret -}}
{{- $modes = append $modes "jwt" -}}
{{- if and $jwt.existingSecret (or $jwt.jwksURL $jwt.jwks) | or (and $jwt.jwksURL $jwt.jwks) -}}
{{- fail "set at most one of auth.jwt.jwksURL, auth.jwt.jwks and auth.jwt.existingSecret" -}}
{{- else if not (or $jwt.audience $jwt.existingSecret) -}}
{{- fail "auth.jwt.issuer requires auth.jwt.audience, or tokens issued for other services would be accepted" -}}
{{- end -}}
{{- else if or $jwt.audience $jwt.jwksURL $jwt.jwks $jwt.claims $jwt.maxTokenLifetime -}}
{{- fail "the values of auth.jwt require auth.jwt.issuer or auth.jwt.existingSecret" -}}
{{- end -}}
{{- if $auth.apiKeys }}{{ $modes = append $modes "keys" }}{{ end -}}
{{- if $auth.custom }}{{ $modes = append $modes "custom" }}{{ end -}}
{{- if and $modes (not (or $auth.rules $auth.programRules $auth.guests)) -}}
{{- fail "auth.rules is empty, so every request would be denied: add a rule such as {class: Counter, name: \"{sub}\"}, or set auth.programRules" -}}
{{- else if and $auth.rules $auth.programRules -}}
{{- fail "auth.rules would replace the rules of the program: set either auth.rules or auth.programRules" -}}
{{- else if and (not $modes) (or $auth.rules $auth.programRules $auth.cookie) -}}
{{- fail "auth.rules, auth.programRules and auth.cookie would have no effect: set auth.guests, auth.issued, auth.jwt, auth.apiKeys or auth.custom" -}}
{{- end -}}
{{- if and $modes $auth.disabled -}}
{{- fail "auth.disabled cannot be combined with auth.guests, auth.issued, auth.jwt, auth.apiKeys or auth.custom" -}}
{{- else if and (include "holdfast.exposure" .) (not (or $modes $auth.disabled)) -}}
{{- fail (printf "%s exposes the cluster, so choose how clients are authenticated: set auth.guests, auth.issued, auth.jwt, auth.apiKeys or auth.custom, or set auth.disabled=true to let everyone call every object" (include "holdfast.exposure" .)) -}}
{{- end -}}
{{- $modes | join "," | default "none" -}}
{{- end -}}

{{/* A value that shows that clients come from outside Kubernetes, or nothing. */}}
{{- define "holdfast.exposure" -}}
{{- if .Values.ingress.enabled }}ingress.enabled
{{- else if .Values.httpRoute.enabled }}httpRoute.enabled
{{- else if ne .Values.service.type "ClusterIP" }}service.type
{{- else if .Values.config.publicHosts }}config.publicHosts
{{- else if .Values.config.trustedProxies }}config.trustedProxies
{{- else if and (.Values.publicTLS).enabled (.Values.publicTLS).hosts }}publicTLS.hosts
{{- end -}}
{{- end -}}

{{/* The files of the access ConfigMap, by name. Nodes reload them without a restart. */}}
{{- define "holdfast.accessFiles" -}}
{{- with (.Values.auth).rules }}
rules.json: {{ dict "rules" . | toJson | quote }}
{{- end }}
{{- with ((.Values.auth).jwt).jwks }}
jwks.json: {{ toJson . | quote }}
{{- end }}
{{- with (.Values.auth).apiKeys }}
api-keys: |
  {{- range . }}
  {{ .name }} {{ .sha256 }}
  {{- end }}
{{- end }}
{{- with .Values.adminTokens }}
admin-tokens: |
  {{- range . }}
  {{ .name }} {{ join "," .roles }} {{ .sha256 }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* Maps the values to environment variables of a node, some of which may be empty. */}}
{{- define "holdfast.accessEnv" -}}
{{- $auth := default dict .Values.auth -}}
{{- $jwt := default dict $auth.jwt -}}
HOLDFAST_AUTH: {{ include "holdfast.authModes" . }}
HOLDFAST_AUTH_RULES: {{ if $auth.rules }}/etc/holdfast/access/rules.json{{ end }}
HOLDFAST_AUTH_TOKEN_LIFETIME: {{ $auth.tokenLifetime | quote }}
HOLDFAST_AUTH_KEYS_FILE: {{ if $auth.apiKeys }}/etc/holdfast/access/api-keys{{ end }}
HOLDFAST_AUTH_COOKIE: {{ $auth.cookie | quote }}
HOLDFAST_AUTH_ISSUER: {{ $jwt.issuer | quote }}
HOLDFAST_AUTH_AUDIENCE: {{ $jwt.audience | quote }}
HOLDFAST_AUTH_JWKS: {{ if $jwt.jwks }}/etc/holdfast/access/jwks.json{{ else }}{{ $jwt.jwksURL | quote }}{{ end }}
HOLDFAST_AUTH_SECRET_FILE: {{ if $jwt.existingSecret }}/etc/holdfast/jwt/secret{{ end }}
HOLDFAST_AUTH_CLAIMS: {{ default list $jwt.claims | join "," | quote }}
HOLDFAST_AUTH_MAX_TOKEN_LIFETIME: {{ $jwt.maxTokenLifetime | quote }}
HOLDFAST_ADMIN_TOKENS_FILE: {{ if .Values.adminTokens }}/etc/holdfast/access/admin-tokens{{ end }}
HOLDFAST_AUDIT_LOG: {{ .Values.auditLog | quote }}
{{- if (.Values.publicTLS).enabled }}
HOLDFAST_HTTP_CERT: /etc/holdfast/public-tls/tls.crt
HOLDFAST_HTTP_KEY: /etc/holdfast/public-tls/tls.key
HOLDFAST_ADVERTISE_URL: https://$(HOLDFAST_NAME).{{ include "holdfast.headless" . }}:8080
{{- end }}
{{- if (.Values.adminTLS).enabled }}
HOLDFAST_ADMIN_CERT: /etc/holdfast/admin-tls/tls.crt
HOLDFAST_ADMIN_KEY: /etc/holdfast/admin-tls/tls.key
# For commands that run in the node's container.
HOLDFAST_ADMIN_CA: /etc/holdfast/admin-tls/ca.crt
HOLDFAST_ADMIN_SERVER_NAME: {{ include "holdfast.adminHost" . }}
{{- end }}
{{- end -}}

{{/* The sources of a node's volumes, by name. Each is mounted at /etc/holdfast/NAME. */}}
{{- define "holdfast.accessVolumes" -}}
admin: {{ include "holdfast.adminTokenSource" . | nindent 2 }}
{{- if include "holdfast.accessFiles" . }}
access:
  configMap:
    name: {{ include "holdfast.fullname" . }}-access
    defaultMode: 0440
{{- end }}
{{- with ((.Values.auth).jwt).existingSecret }}
jwt:
  secret:
    secretName: {{ . | quote }}
    defaultMode: 0440
    items: [{key: secret, path: secret}]
{{- end }}
{{- range $listener := list "public" "admin" }}
{{- if (get $.Values (print $listener "TLS") | default dict).enabled }}
{{ $listener }}-tls:
  secret:
    secretName: {{ include "holdfast.tlsSecretName" (dict "root" $ "listener" $listener) }}
    defaultMode: 0440
{{- end }}
{{- end }}
{{- end -}}

{{- define "holdfast.adminTokenSource" -}}
secret:
  secretName: {{ include "holdfast.adminSecretName" . }}
  defaultMode: 0440
  items:
    - key: {{ .Values.secret.existingSecret | empty | ternary "admin.token" .Values.secret.adminTokenKey }}
      path: admin.token
{{- end -}}

{{/* The environment and mounts of a Job's container that calls the admin API. */}}
{{- define "holdfast.adminClient" -}}
env:
  - name: HOLDFAST_ADMIN
    value: {{ include "holdfast.adminHost" . }}:8081
  - name: HOLDFAST_ADMIN_TOKEN_FILE
    value: /etc/holdfast/admin/admin.token
  {{- if (.Values.adminTLS).enabled }}
  - name: HOLDFAST_ADMIN_CA
    value: /etc/holdfast/admin-tls/ca.crt
  {{- end }}
volumeMounts:
  - name: admin
    mountPath: /etc/holdfast/admin
    readOnly: true
  {{- if (.Values.adminTLS).enabled }}
  - name: admin-tls
    mountPath: /etc/holdfast/admin-tls
    readOnly: true
  {{- end }}
{{- end -}}

{{/* The volumes of holdfast.adminClient. They include no private key. */}}
{{- define "holdfast.adminClientVolumes" -}}
- name: admin
  {{- include "holdfast.adminTokenSource" . | nindent 2 }}
{{- if (.Values.adminTLS).enabled }}
- name: admin-tls
  secret:
    secretName: {{ include "holdfast.tlsSecretName" (dict "root" $ "listener" "admin") }}
    items: [{key: ca.crt, path: ca.crt}]
{{- end }}
{{- end -}}

{{/* "https" or "http". Takes publicTLS or adminTLS. */}}
{{- define "holdfast.scheme" -}}
{{- if (default dict .).enabled }}https{{ else }}http{{ end -}}
{{- end -}}

{{/* Not empty if the public listener needs a token or TLS, which the chart's own clients lack. */}}
{{- define "holdfast.publicIsSecured" -}}
{{- if or (.Values.publicTLS).enabled (ne (include "holdfast.authModes" .) "none") }}true{{ end -}}
{{- end -}}

{{/* Not empty if helm test cannot call a Counter object, and asks the admin API instead. */}}
{{- define "holdfast.testUsesAdmin" -}}
{{- $classes := default (list "all") .Values.config.builtinClasses -}}
{{- if or (include "holdfast.publicIsSecured" .) (not (or (has "all" $classes) (has "Counter" $classes))) }}true{{ end -}}
{{- end -}}
