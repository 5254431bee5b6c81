# Generated from helm/holdfast by `make manifests`. DO NOT EDIT.
# Startup settings that can change without restarting the nodes.
apiVersion: v1
kind: ConfigMap
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: holdfast
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/version: 0.1.0
data:
  # Ignored once the cluster has formed.
  bootstrap-expect: "3"
