# The values of the chart. docs/deploy/README.md explains how to use it.

# 3 or more. With 0, all servers stop, stay members and keep their data.
replicas: 3

# The name of the StatefulSet and of most other objects. By default it is the name of the release,
# followed by "-quorate" unless it contains that word. The volumes are named after it.
fullnameOverride: ''

image:
  # Required. Build the image from Quorate's Dockerfile, and push it to your registry.
  repository: ''
  # By default the appVersion of the chart. A digest wins over the tag.
  tag: ''
  digest: ''
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The secret of the cluster, from `quorate secret new`. The chart never creates or changes it.
secret:
  # By default the name of the StatefulSet.
  existingSecret: ''
  key: secret.key

# More settings of docs/reference/configuration.md, such as `log-level: debug`. Whoever may read
# pods sees them: give a password with extraEnv, and a file with extraVolumes.
settings: {}

# Kubernetes cannot change these for an existing StatefulSet.
persistence:
  # The data may take a quarter of it.
  size: 10Gi
  # By default that of the Kubernetes cluster.
  storageClass: ''

resources:
  requests: { cpu: 500m, memory: 512Mi }
  # The server derives its buffers from this. What it leaves is a cache for the store.
  limits: { memory: 2Gi }

zone:
  # Where a server reads its zone.
  #   pod:  from its pod, to which Kubernetes 1.35 and later copy the zone and region of the node.
  #   node: from its node, in any version and for any label. This adds a ClusterRole to get nodes.
  from: pod
  label: topology.kubernetes.io/zone

# Whether the pods must spread (required), or do so where they can (preferred).
spread:
  nodes: preferred
  zones: preferred

# Kubernetes evicts only one server at a time.
podDisruptionBudget:
  enabled: true

# TLS for clients (docs/guides/security.md). Choose at most one of the first three. Traffic between
# servers is always encrypted.
tls:
  # The cluster is its own authority, and `quorate cert new` makes certificates for clients.
  clusterAuthority: false
  # A Secret with tls.crt and tls.key. The servers notice a renewal without a restart.
  existingSecret: ''
  certManager:
    # Such as { name: my-issuer, kind: ClusterIssuer }.
    issuerRef: {}
  # Every client without the secret needs a certificate: from the cluster, or else from an authority
  # in ca.crt of the Secret. Until you add users, each certificate of it may do everything.
  requireClientCert: false

# The Service NAME-client, which leads to the servers that are ready. Its port serves all protocols.
service:
  type: ClusterIP
  port: 5555
  annotations: {}
# Names that clients use besides those of the Services, for HTTP requests and for certificates.
extraHostNames: []
clusterDomain: cluster.local

monitoring:
  # For the Prometheus Operator. Your Prometheus may select objects by their labels.
  podMonitor:
    enabled: false
    labels: {}
    # More fields of the endpoint, such as interval. With authentication, it needs basicAuth, and
    # so TLS: port quorate, scheme https and a tlsConfig.
    endpoint: {}
  # The rules cover all clusters that a Prometheus scrapes, so enable them in one release only.
  prometheusRule:
    enabled: false
    labels: {}
  # A ConfigMap that Grafana's sidecar loads. One is enough for all clusters, too.
  dashboard:
    enabled: false
    labels: { grafana_dashboard: '1' }

# Continuous backups. The pods of stoppedServers get the same access, for a restore.
backup:
  # s3://bucket/prefix, or a directory such as /backup. Without it there are no backups.
  to: ''
  # The time between full backups, and how long backups are kept.
  every: 6h
  retention: 7d
  # For a directory: a claim that is mounted there. All pods write to it, so it needs ReadWriteMany.
  existingClaim: ''
  s3:
    # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. All its keys become variables.
    # Or give the servers a role of your cloud, with serviceAccount.annotations.
    existingSecret: ''
    # These win over AWS_REGION and AWS_ENDPOINT_URL in that Secret.
    region: ''
    endpoint: ''
  # A Secret with the key that encrypts the backups. Keep a copy outside Kubernetes.
  encryption:
    existingSecret: ''
    key: backup.key

serviceAccount:
  create: true
  # By default the name of the StatefulSet.
  name: ''
  annotations: {}

# The pods of a stopped cluster whose volumes to open, such as [0, 2]. It needs `replicas: 0`.
stoppedServers: []

# Labels for all objects.
commonLabels: {}

# The rest is passed to Kubernetes as it is.
podLabels: {}
podAnnotations: {}
priorityClassName: ''
nodeSelector: {}
tolerations: []
# A podAntiAffinity here replaces spread.nodes, and a constraint replaces spread.zones.
affinity: {}
topologySpreadConstraints: []
updateStrategy: { type: RollingUpdate }
# Leaving the cluster and stopping take up to 50 seconds of it.
terminationGracePeriodSeconds: 60
# Also ready while it waits for others to create the cluster, so pods can start one by one.
# Not ready while it catches up or is drained, so the disruption budget counts it.
readinessProbe:
  httpGet: { path: /ready, port: metrics }
  timeoutSeconds: 5
# A start may take 30 minutes, as on a slow volume. The liveness probe begins only after it.
startupProbe:
  httpGet: { path: /livez, port: metrics }
  timeoutSeconds: 5
  periodSeconds: 2
  failureThreshold: 900
livenessProbe:
  httpGet: { path: /livez, port: metrics }
  timeoutSeconds: 5
  failureThreshold: 6
# Where the platform assigns the ids, as OpenShift does, set the three numbers to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
securityContext:
  allowPrivilegeEscalation: false
  capabilities: { drop: [ALL] }
  readOnlyRootFilesystem: true
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
