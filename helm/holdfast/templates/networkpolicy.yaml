{{- if .Values.networkPolicy.enabled }}
{{- $nodes := dict "podSelector" (dict "matchLabels" (include "holdfast.selectorLabels" . | fromYaml)) }}
{{- $scaler := dict "podSelector" (dict "matchLabels" (include "holdfast.jobLabels" (dict "root" $ "component" "scaler") | fromYaml)) }}
{{- $check := dict "podSelector" (dict "matchLabels" (include "holdfast.jobLabels" (dict "root" $ "component" "check") | fromYaml)) }}
{{- $chaos := list }}
{{- if .Values.chaos.enabled }}
{{- $chaos = list (dict "podSelector" (dict "matchLabels" (include "holdfast.jobLabels" (dict "root" $ "component" "chaos") | fromYaml))) }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "holdfast.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "holdfast.labels" (dict "root" $ "component" "node") | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "holdfast.selectorLabels" . | nindent 6 }}
  policyTypes:
    - Ingress
    {{- if .Values.networkPolicy.restrictEgress }}
    - Egress
    {{- end }}
  ingress:
    # Peer traffic. Gossip uses both TCP and UDP.
    - from:
        {{- toYaml (list $nodes) | nindent 8 }}
      ports:
        {{- include "holdfast.peerPorts" . | nindent 8 }}
    - ports:
        - port: 8080
          protocol: TCP
      {{- with .Values.networkPolicy.clients }}
      from:
        {{- toYaml (concat . (list $check) $chaos) | nindent 8 }}
      {{- end }}
    - ports:
        - port: 8081
          protocol: TCP
      from:
        {{- with .Values.networkPolicy.admin }}
        {{- toYaml (concat . (list $scaler) (include "holdfast.testUsesAdmin" $ | empty | ternary $chaos (list $check))) | nindent 8 }}
        {{- else }}
        - podSelector: {} # the pods of this namespace
        {{- end }}
  {{- if .Values.networkPolicy.restrictEgress }}
  egress:
    - to:
        {{- toYaml (list $nodes) | nindent 8 }}
      ports:
        {{- include "holdfast.peerPorts" . | nindent 8 }}
    # DNS, to any destination.
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
    {{- with .Values.networkPolicy.egress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- end }}
{{- end }}

{{- define "holdfast.peerPorts" -}}
- port: 7000
  protocol: TCP
- port: 7946
  protocol: TCP
- port: 7946
  protocol: UDP
{{- end -}}
