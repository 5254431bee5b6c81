# Generated from helm/holdfast by `make manifests`. DO NOT EDIT.
# Routes client traffic to ready pods.
apiVersion: v1
kind: Service
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/component: clients
    app.kubernetes.io/instance: holdfast
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/version: 0.1.0
spec:
  type: ClusterIP
  ports:
    - name: http
      port: 80
      targetPort: http
      appProtocol: http
  selector:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/instance: holdfast
    app.kubernetes.io/component: node
