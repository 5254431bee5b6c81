# Generated from helm/holdfast by `make manifests`. DO NOT EDIT.
# Health checks, metrics and the admin API. This Service is separate so that exposing the public
# Service never exposes the admin listener, and so that each pod is scraped once.
apiVersion: v1
kind: Service
metadata:
  name: holdfast-admin
  labels:
    app.kubernetes.io/component: operators
    app.kubernetes.io/instance: holdfast
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/version: 0.1.0
spec:
  type: ClusterIP
  ports:
    - name: admin
      port: 8081
      targetPort: admin
      appProtocol: http
  selector:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/instance: holdfast
    app.kubernetes.io/component: node
