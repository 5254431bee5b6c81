{{- if and .Values.peerTLS.enabled (not .Values.peerTLS.existingSecret) }}
{{- with .Values.peerTLS.certManager }}
{{- if not .issuerRef.name }}
{{- fail "peerTLS.enabled requires peerTLS.existingSecret or peerTLS.certManager.issuerRef.name" }}
{{- end }}
# All nodes share one certificate. It proves cluster membership, not node identity.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "holdfast.tlsSecretName" $ }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "holdfast.labels" (dict "root" $ "component" "node") | nindent 4 }}
spec:
  secretName: {{ include "holdfast.tlsSecretName" $ }}
  issuerRef:
    {{- toYaml .issuerRef | nindent 4 }}
  dnsNames:
    - {{ include "holdfast.peerHost" $ }}
  {{- with .duration }}
  duration: {{ . }}
  {{- end }}
  {{- with .renewBefore }}
  renewBefore: {{ . }}
  {{- end }}
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  # Every node is both a TLS server and a TLS client.
  usages:
    - digital signature
    - server auth
    - client auth
{{- end }}
{{- end }}
