# Generated from helm/holdfast by `make manifests`. DO NOT EDIT.
# Peer discovery. It includes unready pods, which must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: holdfast-headless
  labels:
    app.kubernetes.io/component: peers
    app.kubernetes.io/instance: holdfast
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/version: 0.1.0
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
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/instance: holdfast
    app.kubernetes.io/component: node
