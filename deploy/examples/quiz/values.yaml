# Values for the Holdfast Helm chart. The defaults provide three nodes with a volume each.
image:
  repository: registry.example.com/quiz
  tag: "1"
auth:
  # Players do not sign in, so everyone may call every public object.
  disabled: true
ingress:
  enabled: true
  hosts: [quiz.example.com]
  tls: [{secretName: quiz-tls, hosts: [quiz.example.com]}]
config:
  # The ingress controller's network. It lets nodes see each player's IP address.
  trustedProxies: [10.0.0.0/8]
