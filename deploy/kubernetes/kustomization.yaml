# Generated from helm/holdfast by `make manifests`. DO NOT EDIT.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - configmap.yaml
  - networkpolicy.yaml
  - poddisruptionbudget.yaml
  - service.yaml
  - service-admin.yaml
  - service-headless.yaml
  - serviceaccount.yaml
  - statefulset.yaml
