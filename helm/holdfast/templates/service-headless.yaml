# Peer discovery. It includes unready pods, which must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.fullname" . }}-headless
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "holdfast.labels" (dict "root" $ "component" "peers") | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  ports:
    - name: peer
      port: 7000
      targetPort: peer
    - name: gossip
      port: 7946
      targetPort: gossip
    - name: gossip-udp
      port: 7946
      targetPort: gossip-udp
      protocol: UDP
  selector:
    {{- include "holdfast.selectorLabels" . | nindent 4 }}
