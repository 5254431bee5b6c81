apiVersion: v2
name: holdfast
description: A self-hosted, clustered runtime for durable objects
type: application
version: 0.1.0
appVersion: 0.1.0
# The preStop sleep action is enabled by default from Kubernetes 1.30.
kubeVersion: ">=1.30.0-0"
keywords: [durable objects, actors, websockets, raft]
home: https://github.com/holdfast-dev/holdfast
sources: [https://github.com/holdfast-dev/holdfast]
