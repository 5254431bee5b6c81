# Generated from helm/holdfast by `make manifests`. DO NOT EDIT.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: holdfast
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/version: 0.1.0
spec:
  maxUnavailable: 1
  # An unhealthy pod must not block kubectl drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: holdfast
      app.kubernetes.io/instance: holdfast
      app.kubernetes.io/component: node
