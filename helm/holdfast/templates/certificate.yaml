{{- $service := printf "%s.%s" (include "holdfast.fullname" .) .Release.Namespace }}
{{- $inCluster := list (include "holdfast.fullname" .) $service (print $service ".svc") (print $service ".svc.cluster.local") (print "*." (include "holdfast.headless" .)) }}
{{- $names := dict
  "peer" (list (include "holdfast.peerHost" .))
  "public" (default $inCluster (.Values.publicTLS).hosts)
  "admin" (list (include "holdfast.adminHost" .) "localhost")
}}
{{- range $listener, $dnsNames := $names }}
{{- $tls := get $.Values (print $listener "TLS") | default dict }}
{{- if and $tls.enabled (not $tls.existingSecret) }}
{{- if not (($tls.certManager).issuerRef).name }}
{{- fail (printf "%[1]sTLS.enabled requires %[1]sTLS.existingSecret or %[1]sTLS.certManager.issuerRef.name" $listener) }}
{{- end }}
{{- $name := include "holdfast.tlsSecretName" (dict "root" $ "listener" $listener) }}
---
# All nodes share one certificate for each listener. It does not identify a node.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "holdfast.labels" (dict "root" $ "component" "node") | nindent 4 }}
spec:
  secretName: {{ $name }}
  issuerRef:
    {{- toYaml $tls.certManager.issuerRef | nindent 4 }}
  dnsNames:
    {{- toYaml $dnsNames | nindent 4 }}
  {{- with $tls.certManager.duration }}
  duration: {{ . }}
  {{- end }}
  {{- with $tls.certManager.renewBefore }}
  renewBefore: {{ . }}
  {{- end }}
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  usages:
    - digital signature
    - server auth
    {{- if eq $listener "peer" }}
    - client auth # every node is both a TLS server and a TLS client
    {{- end }}
{{- end }}
{{- end }}
