# README.md describes every value. NAME is the release name, followed by "-authrai" unless it contains that word.

# Required. The URL at which clients reach the API, such as https://auth.example.com. It is part of every token's
# issuer, so choose it before you issue any.
publicUrl: ""
# The Secret with the voters' keys. Defaults to NAME-voters.
existingSecret: ""

image:
  # Replaces the registry in `repository`.
  registry: ""
  # The image. Required unless the chart came from a release.
  repository: ""
  # Defaults to the chart's appVersion.
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent

# Node settings, by section: see docs/configuration.md. The chart manages addresses, paths and membership itself.
config:
  audit:
    # Only seeds a new cluster. With a period such as 30d, older events are PERMANENTLY DELETED unless you also set
    # archive_url.
    retention: forever
  log:
    format: json
  server:
    # Longer than Kubernetes needs to remove a terminating pod from its Service.
    drain_ms: 10000

enabled: true
global: {}
commonLabels: {}
commonAnnotations: {}
extraObjects: []
listenAddress: 0.0.0.0

# Choose these four before you install. They determine the nodes' addresses and volumes.
nameOverride: ""
fullnameOverride: ""
namespaceOverride: ""
clusterDomain: ""

serviceAccount:
  create: true
  name: ""
  labels: {}
  annotations: {}
  automount: false

# Settings for every pod. `voters`, `learners`, `gateway` and `backup` also accept them, for their own pods.
podLabels: {}
podAnnotations: {}
workloadAnnotations: {}
podSecurityContext:
  runAsNonRoot: true
  # These three are omitted on OpenShift, which assigns its own.
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  # Otherwise, every start makes every file on the volume accessible to the group.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
containerSecurityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
imagePullSecrets: []
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""
runtimeClassName: ""
schedulerName: ""
dnsPolicy: ""
dnsConfig: {}
hostAliases: []
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
extraInitContainers: []
extraContainers: []
# The last four do not apply to Jobs.
readinessProbe: { periodSeconds: 2, timeoutSeconds: 2 }
livenessProbe: { periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6 }
startupProbe: {}
podDisruptionBudget: { enabled: true }

# A pod's number is its node id.
voters:
  # 3 tolerate one failure, and 5 tolerate two. 1 is for trials.
  replicas: 3
  # The lowest node id, from 1 to 100. Ids are never reused, so scale down by raising it.
  firstId: 1
  # The number of voters that the next upgrade will add. The running voters must know them before they start.
  pending: 0
  storage:
    size: 20Gi
    className: ""
    accessMode: ReadWriteOnce
    labels: {}
    annotations: {}
  # See docs/sizing.md.
  resources:
    requests: { cpu: 500m, memory: 512Mi }
    limits: { memory: 4Gi }

# The voters' Service.
service:
  type: ClusterIP
  port: 80

# Routes the host of publicUrl to the voters.
ingress:
  enabled: false
  className: ""
  labels: {}
  annotations: {}
  # The Secret with the host's certificate. Defaults to the ingress controller's certificate.
  tlsSecret: ""

# Nodes that verify tokens but never vote.
learners:
  replicas: 0
  # The lowest node id, from 101. Scale down by raising it.
  firstId: 101
  # Defaults to NAME-learners.
  existingSecret: ""
  storage:
    size: 20Gi
    className: ""
    accessMode: ReadWriteOnce
    labels: {}
    annotations: {}
  resources:
    requests: { cpu: 500m, memory: 512Mi }
    limits: { memory: 4Gi }
  service:
    type: ClusterIP
    port: 80

# Makes the API server reject unsafe scaling. The policy is cluster-scoped: see README.md if you cannot create it.
scalingPolicy:
  create: true

gateway:
  enabled: false
  replicas: 2
  # The gateway's files and its environment. Both default to NAME-gateway.
  existingConfigMap: ""
  existingSecret: ""
  # An existing PersistentVolumeClaim for the homes of stdio servers, which otherwise end with their pod. Needs one replica.
  claim: ""
  resources:
    requests: { cpu: 100m, memory: 64Mi }
    # Each unread response holds about 4 MB, with its socket buffers. Raise this with requests_per_caller (128).
    limits: { memory: 2Gi }
  service:
    type: ClusterIP
    port: 80
  ingress:
    enabled: false
    # The host of public_url in gateway.yaml.
    host: ""
    className: ""
    labels: {}
    annotations: {}
    tlsSecret: ""

backup:
  enabled: false
  # The name of an existing PersistentVolumeClaim. It needs room for `keep` backups, plus one.
  claim: ""
  # Holds an operator key with the backup role. Defaults to NAME-backup.
  existingSecret: ""
  existingSecretKey: key
  schedule: 0 3 * * *
  timeZone: Etc/UTC
  keep: 7
  # A backup that takes longer fails, so that it cannot block the next one.
  deadlineSeconds: 21600
  # Verifying a backup takes as much memory as a node.
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 4Gi }

restore:
  # A file in backup.claim, or `latest`. While this is set, no node runs, and a Job restores the first voter's volume.
  file: ""
  # After a lost quorum, a surviving node's PersistentVolumeClaim. The Job first backs it up to a temporary `file`,
  # and does not use backup.claim.
  survivor: ""

monitoring:
  # These two need the Prometheus Operator.
  podMonitor: false
  prometheusRule: false
  # A ConfigMap that Grafana's dashboard sidecar loads.
  grafanaDashboard: false
  # Labels for all three, if your Prometheus selects by label. For example, `release: kube-prometheus-stack`.
  labels: {}
  # The `authrai_cluster` label of this release's metrics and alerts. Defaults to NAMESPACE/FULLNAME. Set a unique one if
  # several Kubernetes clusters share a metrics store or a Grafana.
  clusterName: ""

networkPolicy:
  enabled: true
  # The NetworkPolicy peers that may call the API and the gateway. Empty allows all.
  clients: []
  # The peers that may scrape metrics. Empty allows none.
  scrapers:
    - namespaceSelector:
        matchLabels: { kubernetes.io/metadata.name: monitoring }
  # If set, the pods can reach only each other and what these NetworkPolicy rules allow. Include DNS.
  egress: []
