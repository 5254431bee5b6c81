# Generated from helm/holdfast by `make manifests`. DO NOT EDIT.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: holdfast
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/version: 0.1.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: holdfast
      app.kubernetes.io/instance: holdfast
      app.kubernetes.io/component: node
  policyTypes:
    - Ingress
  ingress:
    # Peer traffic. Gossip uses both TCP and UDP.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/component: node
              app.kubernetes.io/instance: holdfast
              app.kubernetes.io/name: holdfast
      ports:
        - port: 7000
          protocol: TCP
        - port: 7946
          protocol: TCP
        - port: 7946
          protocol: UDP
    - ports:
        - port: 8080
          protocol: TCP
    - ports:
        - port: 8081
          protocol: TCP
      from:
        - podSelector: {} # the pods of this namespace
