# helm-docs copies the comments that start with two dashes into README.md. Run `make chart` after
# changing them.

# -- Number of nodes. Use three or more for fault tolerance. With autoscaling, this is only the initial
# number; see [Scaling](#scaling)
replicas: 3

image:
  # -- Image repository. The image must contain the binary at /holdfast
  repository: ghcr.io/holdfast-dev/holdfast
  # -- Image tag. Defaults to the chart's appVersion
  tag: ""
  # -- Image digest (`sha256:…`). Overrides the tag
  digest: ""
  # -- Image pull policy: Always, IfNotPresent or Never
  pullPolicy: IfNotPresent
# -- Image pull secrets, such as `[{name: registry-login}]`
imagePullSecrets: []

# -- Overrides the chart name in resource names. Cannot be changed after installation
nameOverride: ""
# -- Overrides the prefix of resource and node names. Cannot be changed after installation
fullnameOverride: ""
# -- Labels added to all resources
commonLabels: {}

# Each value sets a flag of `holdfast serve`. An empty or null value selects the flag's default.
config:
  # -- Number of shards: a power of two up to 1024, about 4 per node. Raising it splits the shards while
  # the cluster serves, which cannot be undone. Derived from `replicas` or `autoscaling.maxReplicas` if
  # empty: 16 for three nodes
  shards: null
  # -- How long a node may be down before its replicas are rebuilt elsewhere. Needs more than three
  # nodes
  gracePeriod: 10m
  # -- Bytes per second that a node may send, and may receive, to rebuild or move replicas. Defaults to 32 MiB
  rebalanceRate: null
  # -- How long an idle object stays in memory. Its stored state is not affected
  idleTimeout: ""
  # -- How long the response to a request with an Idempotency-Key is stored
  idempotencyTTL: ""
  # -- Maximum number of objects in memory per node
  maxObjects: null
  # -- Memory budget for object state, queues and output. Defaults to half of
  # `resources.limits.memory`
  maxMemoryBytes: null
  # -- Maximum size of a request body
  maxBodyBytes: null
  # -- Maximum size of a WebSocket message from a client
  maxMessageBytes: null
  # -- Storage quota of one object, for keys and SQL together. No quota if empty
  maxObjectBytes: null
  # -- Requests per second of one identity at one node, or -1 for no limit; see
  # [Authentication](#authentication)
  maxRequestRate: null
  # -- Open WebSockets of one identity at one node, or -1
  maxSockets: null
  # -- WebSocket messages per second of one identity at one node, or -1
  maxMessageRate: null
  # -- Anonymous requests per second from one address at one node, or -1
  maxAnonymousRequestRate: null
  # -- Open anonymous WebSockets from one address at one node, or -1
  maxAnonymousSockets: null
  # -- Anonymous WebSocket messages per second from one address at one node, or -1
  maxAnonymousMessageRate: null
  # -- Invalid tokens per second from one address at one node, or -1
  maxAuthFailureRate: null
  # -- Guest sign-ins per second from one address at one node, or -1
  maxSignInRate: null
  # -- Built-in classes to serve, such as `[Counter]` or `[none]`. Defaults to all
  builtinClasses: []
  # -- Additional allowed host names, such as `example.com`, `"*.example.com"` or `"*"`; see
  # [Ingress](#ingress)
  publicHosts: []
  # -- Origins allowed to send cross-origin requests and open WebSockets, such as
  # `https://example.com` or `"*"`
  origins: []
  # -- Networks of reverse proxies whose X-Forwarded-For header determines the client IP, such as
  # `10.0.0.0/8`
  trustedProxies: []
  # -- Headers that those proxies set or remove, such as `X-Forwarded-User`. Handlers see no other
  # `X-Forwarded-*` or `CF-*` header
  trustedHeaders: []
  # -- Networks of backends that may learn the pod address of an object's owner for direct routing
  trustedBackends: []
  # -- Log level: debug, info, warn or error
  logLevel: info
  # -- Log format: text or json
  logFormat: json

# Client authentication. It is disabled unless guests, issued, jwt, apiKeys or custom is set.
auth:
  # -- Confirm that every client may call every object. An exposed cluster needs either this or a
  # method below; see [Authentication](#authentication)
  disabled: false
  # -- Let anyone sign in as a guest. Unless `rules` is set, the rules of the Go program in the image apply
  guests: false
  # -- Accept the tokens that the Go program in the image issues. `guests` implies it
  issued: false
  # -- Lifetime of the tokens of `guests` and `issued`. Defaults to 15m
  tokenLifetime: ""
  jwt:
    # -- `iss` claim of accepted tokens. On its own, it is also the URL for OpenID Connect discovery;
    # see [Authentication](#authentication)
    issuer: ""
    # -- `aud` claim of accepted tokens. Required unless `existingSecret` is set
    audience: ""
    # -- HTTPS URL of the issuer's public keys, instead of discovery
    jwksURL: ""
    # -- The issuer's public keys, as `{keys: […]}`, instead of discovery
    jwks: {}
    # -- Existing Secret with a shared secret for HS256 under the key `secret`, instead of public keys
    existingSecret: ""
    # -- Claims that handlers see, such as `[name, roles]`
    claims: []
    # -- Longest accepted lifetime of a token. Defaults to 24h
    maxTokenLifetime: ""
  # -- API keys from `holdfast api-key`, such as `[{name: billing, sha256: …}]`
  apiKeys: []
  # -- Use the authenticator of the Go program in the image
  custom: false
  # -- Name of a cookie that holds the token of requests without a bearer token
  cookie: ""
  # -- Authorization rules, such as `[{class: Counter, name: "{sub}"}]`. Everything else is denied
  rules: []
  # -- Use the rules of the Go program in the image instead of `rules`
  programRules: false

# -- Named admin tokens from `holdfast admin-token`, such as
# `[{name: alice, roles: [operate], sha256: …}]`; see [Secrets](#secrets)
adminTokens: []
# -- Destination of the audit log: `-` for the pod's log, a path in one of `extraVolumes`, or empty
# for none
auditLog: "-"

publicTLS:
  # -- Serve HTTP and WebSocket clients over TLS; see [TLS](#tls)
  enabled: false
  # -- Existing Secret with tls.crt and tls.key. If empty, cert-manager issues the certificate
  existingSecret: ""
  # -- Host names of the certificate, which nodes then also accept. Defaults to the names of the
  # Service and the pods
  hosts: []
  certManager:
    # -- Issuer, such as `{name: my-issuer, kind: ClusterIssuer}`
    issuerRef: {}
    # -- Certificate lifetime. Defaults to that of cert-manager
    duration: ""
    # -- How long before expiry the certificate is renewed. Defaults to a third of its lifetime
    renewBefore: ""

adminTLS:
  # -- Serve probes, metrics and the admin API over TLS; see [TLS](#tls)
  enabled: false
  # -- Existing Secret with tls.crt, tls.key and ca.crt. If empty, cert-manager issues the certificate
  existingSecret: ""
  certManager:
    # -- Issuer, such as `{name: my-issuer, kind: ClusterIssuer}`
    issuerRef: {}
    # -- Certificate lifetime. Defaults to that of cert-manager
    duration: ""
    # -- How long before expiry the certificate is renewed. Defaults to a third of its lifetime
    renewBefore: ""

# A JavaScript project that all nodes run.
script:
  # -- Existing ConfigMap with a bundle from `holdfast build` (at most 1 MiB). Nodes reload it
  # without a restart
  configMap: ""
  # -- Key of the bundle in `configMap`
  key: script.bundle
  # -- Path of the bundle in the image or in one of `extraVolumes`. Ignored if `configMap` is set
  path: ""

# Scheduled and continuous backups; see [Backups](#backups).
backup:
  # -- `s3://BUCKET/PREFIX`, or a directory in a shared volume from `extraVolumes`. Empty disables
  # backups
  location: ""
  # -- Existing Secret whose keys become environment variables, such as `AWS_ACCESS_KEY_ID` and
  # `AWS_SECRET_ACCESS_KEY`. It also applies to `restore`. Leave it empty to use an IAM role
  credentialsSecret: ""
  # -- Public keys from `holdfast backup keygen` for which backups are encrypted
  recipients: []
  # -- Time between full backups
  interval: 24h
  # -- How far back the cluster can be restored
  retention: 168h
  # -- Recovery point objective: how soon a write is backed up. `0s` disables continuous backup
  rpo: 10s

# The backup with which a new cluster starts. Ignored once the cluster exists.
restore:
  # -- Location of the backup. Empty starts an empty cluster
  location: ""
  # -- Time of the state to restore, such as `"2026-03-01T14:30:00Z"`. Empty selects the newest data
  at: ""
  # -- ID of a full backup to restore without the writes that followed it
  backup: ""
  # -- Start of the ID of the cluster to restore, if the location has backups of several
  cluster: ""
  # -- Existing Secret with the private key of an encrypted backup, under the key `identity`
  identitySecret: ""
  # -- Existing Secret with the cluster key of the restored time, under the key `key`. Needed for the
  # secrets of JavaScript projects if the cluster key has changed
  oldKeySecret: ""
  # -- Restore even if no key decrypts the secrets of JavaScript projects
  skipSecrets: false

# -- Pod label that holds the zone; see [Zones](#zones)
zoneLabel: topology.kubernetes.io/zone

# The pod's termination grace period is the sum of these four values plus 10 s for shard handover.
shutdown:
  # -- How long a terminating pod keeps serving while load balancers remove it
  preStopSleepSeconds: 5
  # -- How long requests in flight may take to finish
  stopTimeoutSeconds: 20
  # -- Period over which WebSockets are closed, so that clients do not all reconnect at once
  closeSpreadSeconds: 5
  # -- Additional time before the pod is killed. Final cleanup can take up to 12 s
  marginSeconds: 15

# The cluster key authenticates nodes to each other. The admin token protects the admin API.
secret:
  # -- Existing Secret with the cluster key. If empty, a Job generates the key and the admin token
  existingSecret: ""
  # -- Existing Secret with the admin token. Defaults to `existingSecret`, which it requires
  existingAdminSecret: ""
  # -- Key in `existingSecret` that holds the cluster key (at least 32 bytes)
  clusterKeyKey: cluster.key
  # -- Key in the existing Secret that holds the admin token (16 to 4,096 printable characters)
  adminTokenKey: admin.token

# Peer certificates from your own CA. They replace the certificates derived from the cluster key,
# which still encrypts gossip.
peerTLS:
  # -- Use certificates from your own CA for mutual TLS between nodes
  enabled: false
  # -- Existing Secret with tls.crt, tls.key and ca.crt. If empty, cert-manager issues the
  # certificate
  existingSecret: ""
  # -- Host name in every node's certificate. Defaults to the name of the headless Service
  host: ""
  certManager:
    # -- Issuer, such as `{name: holdfast-ca, kind: Issuer}`. It must provide ca.crt and should be
    # dedicated to this cluster
    issuerRef: {}
    # -- Certificate lifetime
    duration: 2160h
    # -- How long before expiry the certificate is renewed
    renewBefore: 720h

persistence:
  # -- Size of each node's volume
  size: 10Gi
  # -- Storage class. If empty, the default class is used
  storageClassName: ""
  # -- Annotations for the volume claims. Cannot be changed after installation
  annotations: {}
  retentionPolicy:
    # -- Volume retention when the release is uninstalled: Retain or Delete
    whenDeleted: Retain
    # -- Volume retention after a scale-down: Retain, or Delete if the scaler is disabled
    whenScaled: Retain

# The Service for the public listener.
service:
  # -- Service type: ClusterIP, NodePort or LoadBalancer
  type: ClusterIP
  # -- Port for HTTP and WebSockets
  port: 80
  # -- Annotations for the Service
  annotations: {}

# External access. It requires a choice under auth.
ingress:
  # -- Create an Ingress
  enabled: false
  # -- Ingress class name
  className: ""
  # -- Host names, such as `[holdfast.example.com]`
  hosts: []
  # -- TLS settings, such as `[{secretName: holdfast-tls, hosts: [holdfast.example.com]}]`
  tls: []
  # -- WebSocket idle timeout for ingress-nginx and HAProxy. For other controllers, see
  # [Ingress](#ingress)
  timeoutSeconds: 3600
  # -- Annotations for the Ingress. They override the chart's annotations
  annotations: {}

# External access through the Gateway API.
httpRoute:
  # -- Create an HTTPRoute
  enabled: false
  # -- Gateways to attach to, such as `[{name: public, namespace: gateways}]`
  parentRefs: []
  # -- Host names, such as `[holdfast.example.com]`
  hostnames: []
  # -- Route timeouts. `{request: 0s}` disables the request timeout
  timeouts: {}
  # -- Annotations for the HTTPRoute
  annotations: {}

# The policy always restricts the peer and gossip ports to the nodes of this release.
networkPolicy:
  # -- Create a NetworkPolicy
  enabled: true
  # -- Sources allowed to reach the public listener, such as `[{namespaceSelector: {…}}]`. If empty,
  # all are allowed
  clients: []
  # -- Sources allowed to reach the admin listener, such as Prometheus. If empty, the release's
  # namespace is allowed
  admin: []
  # -- Restrict the nodes' egress to each other and DNS
  restrictEgress: false
  # -- Additional egress rules, used with `restrictEgress`
  egress: []

# serviceMonitor and prometheusRule require the Prometheus Operator.
serviceMonitor:
  # -- Create a ServiceMonitor
  enabled: false
  # -- Labels that match your Prometheus's ServiceMonitor selector
  labels: {}
  # -- Scrape interval. Defaults to the Prometheus setting
  interval: ""
  # -- Scrape timeout. Defaults to the Prometheus setting
  scrapeTimeout: ""
  # -- Target relabeling rules
  relabelings: []
  # -- Metric relabeling rules
  metricRelabelings: []
prometheusRule:
  # -- Create a PrometheusRule from files/rules.yaml
  enabled: false
  # -- Labels that match your Prometheus's rule selector
  labels: {}
dashboard:
  # -- Create a ConfigMap with the Grafana dashboard
  enabled: false
  # -- Labels that Grafana's dashboard sidecar watches
  labels:
    grafana_dashboard: "1"
  # -- Annotations for the ConfigMap, such as `{grafana_folder: Holdfast}`
  annotations: {}

# The scaler resizes the StatefulSet, and moves data off nodes before it removes them.
scaler:
  # -- Run the scaler, which needs the HoldfastCluster CRD. Cannot be changed after installation
  enabled: true
  # -- The scaler's Role names the pods and volume claims of this many nodes
  maxNodes: 64
  # -- Secret whose key `admin.token` is one of `adminTokens` with the role `operate`. If empty, the
  # scaler uses the admin token
  tokenSecret: ""

autoscaling:
  # -- Let an autoscaler choose the number of nodes; see [Autoscaling](#autoscaling)
  enabled: false
  # -- Do not create a HorizontalPodAutoscaler, because you use KEDA or your own
  external: false
  # -- Minimum number of nodes, at least 3
  minReplicas: 3
  # -- Maximum number of nodes
  maxReplicas: 8
  # -- Metrics of the HorizontalPodAutoscaler
  # @default -- 60% of the requested CPU
  metrics:
    - type: ContainerResource
      containerResource:
        name: cpu
        container: holdfast
        target: {type: Utilization, averageUtilization: 60}
  # -- Scaling behavior of the HorizontalPodAutoscaler
  # @default -- up to 3 nodes more or 1 node fewer per 5 minutes, after 3 or 15 minutes
  behavior:
    scaleUp:
      stabilizationWindowSeconds: 180
      policies: [{type: Pods, value: 3, periodSeconds: 300}]
    scaleDown:
      stabilizationWindowSeconds: 900
      policies: [{type: Pods, value: 1, periodSeconds: 300}]

# A Job that injects faults under load and checks the guarantees.
chaos:
  # -- Create the chaos CronJob and its RBAC resources; see [Chaos testing](#chaos-testing)
  enabled: false
  image:
    # -- Repository of the `holdfast-chaos` image
    repository: ghcr.io/holdfast-dev/holdfast-chaos
    # -- Image tag. Defaults to `image.tag`
    tag: ""
    # -- Image digest (`sha256:…`). Overrides the tag
    digest: ""
  # -- Fault groups allowed in addition to pod deletion: `processes`, `scale`, `volumes`, `network`
  allow: [processes]
  # -- Allow faults that freeze or starve the node process. Changing this restarts the nodes
  shareProcessNamespace: false
  # -- Additional arguments for `holdfast-chaos`
  args: []
  # -- Cron schedule, such as `0 10 * * 2`. If empty, the Job runs only on demand
  schedule: ""
  # -- Existing volume claim for the full report. If empty, only the Job's log is kept
  reportClaim: ""
  # -- Resources for the Job, which keeps the whole request history in memory
  resources:
    requests:
      cpu: 100m
      memory: 256Mi
    limits:
      memory: 1Gi

# -- Resources for each node; see [Memory](#memory). Avoid a CPU limit, because throttling delays
# heartbeats
resources:
  requests:
    cpu: 250m
    memory: 1Gi
  limits:
    memory: 2Gi

podDisruptionBudget:
  # -- Allow only one pod to be evicted at a time. Ignored if `replicas` is 1
  enabled: true

# -- How long a pod must be ready before a rolling update continues
minReadySeconds: 10
# -- StatefulSet update strategy: RollingUpdate (optionally with a partition) or OnDelete
updateStrategy:
  type: RollingUpdate

# -- Topology spread constraints. The label selector defaults to the node pods
topologySpreadConstraints:
  - topologyKey: kubernetes.io/hostname
    maxSkew: 1
    whenUnsatisfiable: DoNotSchedule
    nodeTaintsPolicy: Honor
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
# -- Affinity for the node pods
affinity: {}
# -- Node selector for all pods
nodeSelector: {}
# -- Tolerations for all pods
tolerations: []
# -- Priority class for all pods
priorityClassName: ""

# -- Security context for all pods
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
# -- Security context for all containers
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# All probes use the admin listener.
probes:
  # -- Startup probe (`/startupz`). It allows 30 minutes, because a starting node waits for its
  # peers
  startup:
    periodSeconds: 2
    timeoutSeconds: 2
    failureThreshold: 900
  # -- Readiness probe (`/readyz`)
  readiness:
    periodSeconds: 2
    timeoutSeconds: 2
    failureThreshold: 3
  # -- Liveness probe (`/livez`)
  liveness:
    periodSeconds: 10
    timeoutSeconds: 5
    failureThreshold: 6

# -- Labels for the node pods
podLabels: {}
# -- Annotations for the node pods
podAnnotations: {}
# -- Additional arguments for `holdfast serve`
extraArgs: []
# -- Additional environment variables for the nodes
extraEnv: []
# -- Additional volumes for the node pods
extraVolumes: []
# -- Additional volume mounts for the nodes
extraVolumeMounts: []
# -- Additional resources, as maps or strings. Both are rendered as templates
extraObjects: []

# -- Global values of a parent chart. Accepted but unused
global: {}
