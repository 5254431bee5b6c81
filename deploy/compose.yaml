# A cluster of three nodes on one machine, for Docker Compose or podman-compose.
#
# First create the cluster key and the admin token in this directory. The files must be readable by
# container user 65532, so the directory's mode protects them from other local users:
#
#   mkdir -m 700 secrets
#   for f in cluster.key admin.token; do head -c 32 /dev/urandom | base64 >secrets/$f; done
#   chmod 644 secrets/*
#
# Then:
#
#   docker compose up --build --detach --wait
#   curl -X POST http://127.0.0.1:8080/objects/Counter/clicks/increment
#   docker compose exec node-1 /holdfast status
#
# Ports are published on loopback only, because this cluster does not authenticate clients.

name: holdfast

x-node: &node
  image: ${HOLDFAST_IMAGE:-ghcr.io/holdfast-dev/holdfast:0.1.0}
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  user: "65532:65532"
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  secrets: [cluster.key, admin.token]
  restart: unless-stopped
  # Longer than the slowest graceful shutdown; see docs/operations/operating.md.
  stop_grace_period: 45s
  healthcheck:
    test: [CMD, /holdfast, health]
    interval: 5s
    timeout: 6s
    retries: 3
    start_period: 60s

x-environment: &environment
  # The image sets the listen addresses and the data directory.
  HOLDFAST_AUTH: none
  HOLDFAST_JOIN: node-1:7946,node-2:7946,node-3:7946
  HOLDFAST_BOOTSTRAP_EXPECT: "3"
  HOLDFAST_CLUSTER_KEY_FILE: /run/secrets/cluster.key
  HOLDFAST_ADMIN_TOKEN_FILE: /run/secrets/admin.token

services:
  node-1:
    <<: *node
    environment: {<<: *environment, HOLDFAST_NAME: node-1}
    ports: ["127.0.0.1:8080:8080"]
    volumes: ["node-1:/data"]
  node-2:
    <<: *node
    environment: {<<: *environment, HOLDFAST_NAME: node-2}
    ports: ["127.0.0.1:8180:8080"]
    volumes: ["node-2:/data"]
  node-3:
    <<: *node
    environment: {<<: *environment, HOLDFAST_NAME: node-3}
    ports: ["127.0.0.1:8280:8080"]
    volumes: ["node-3:/data"]

volumes:
  node-1:
  node-2:
  node-3:

secrets:
  cluster.key:
    file: secrets/cluster.key
  admin.token:
    file: secrets/admin.token
