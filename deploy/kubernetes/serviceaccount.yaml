# Generated from helm/holdfast by `make manifests`. DO NOT EDIT.
# Has no permissions. It keeps the nodes from using the default ServiceAccount.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: holdfast
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/version: 0.1.0
automountServiceAccountToken: false
