# For Holdfast's Helm chart: helm install newmodule CHART --values values.yaml
image:
  repository: newmodule
  tag: devel
auth:
  guests: true # the rules are in the program
