# docs/kubernetes.md is the guide. NAME below is the release name, followed by "-authrai" unless it contains that word.

# Required. The URL at which clients reach the API, such as https://auth.example.com. It is part of every token's
# issuer, so choose it before you issue any.
publicUrl: ""

image:
  # Required. Where you pushed the image, such as registry.example.com/authrai.
  repository: ""
  # Defaults to the chart's version. To pin a digest, append @sha256:DIGEST.
  tag: ""
  pullPolicy: IfNotPresent
  # The names of Secrets with registry credentials.
  pullSecrets: []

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

# Their keys are in the Secret NAME-voters. A pod's number is its node id.
voters:
  # 3 tolerate one failure, and 5 tolerate two. 1 is for trials.
  replicas: 3
  # The lowest node id, from 1 to 100. Ids are never reused, so scale down by raising it.
  firstId: 1
  # The number of voters that the next upgrade will add. The running voters must know them before they start.
  pending: 0
  storage:
    size: 20Gi
    # Defaults to the cluster's default storage class.
    className: ""
  # See docs/sizing.md.
  resources:
    requests: { cpu: 500m, memory: 512Mi }
    limits: { memory: 4Gi }
  # These keys work as in a pod's spec. `learners`, `gateway` and `backup` accept them too.
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  serviceAccountName: ""

# Nodes that verify tokens but never vote. Their keys are in the Secret NAME-learners.
learners:
  replicas: 0
  # The lowest node id, from 101. Scale down by raising it.
  firstId: 101
  storage:
    size: 20Gi
    className: ""
  resources:
    requests: { cpu: 500m, memory: 512Mi }
    limits: { memory: 4Gi }

# Routes the host of publicUrl to the voters.
ingress:
  enabled: false
  className: ""
  annotations: {}
  # The Secret with the host's certificate. Defaults to the ingress controller's certificate.
  tlsSecret: ""

# Reads its files from the ConfigMap NAME-gateway, and its environment from the Secret NAME-gateway.
gateway:
  enabled: false
  replicas: 2
  resources:
    requests: { cpu: 100m, memory: 64Mi }
    # Each unread response holds about 4 MB, with its socket buffers. Raise this with requests_per_caller (128).
    limits: { memory: 2Gi }
  ingress:
    enabled: false
    # The host of public_url in gateway.yaml.
    host: ""
    className: ""
    annotations: {}
    tlsSecret: ""

# Reads its operator key from `key` in the Secret NAME-backup.
backup:
  enabled: false
  # The name of an existing PersistentVolumeClaim. It needs room for one backup per schedule, plus one.
  claim: ""
  # Each schedule replaces its own file, such as monday.backup. These keep the last seven days.
  schedules:
    - { name: monday, cron: 0 3 * * 1 }
    - { name: tuesday, cron: 0 3 * * 2 }
    - { name: wednesday, cron: 0 3 * * 3 }
    - { name: thursday, cron: 0 3 * * 4 }
    - { name: friday, cron: 0 3 * * 5 }
    - { name: saturday, cron: 0 3 * * 6 }
    - { name: sunday, cron: 0 3 * * 0 }
  timeZone: Etc/UTC
  # A backup that takes longer fails, so that it cannot block the next one.
  deadlineSeconds: 21600
  # Verifying a backup takes as much memory as a node.
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 4Gi }

restore:
  # A file in backup.claim. While this is set, no node runs, and a Job restores the file to the first voter's volume.
  file: ""
  # After a lost quorum, a surviving node's PersistentVolumeClaim. The Job first backs it up to a new `file`.
  survivor: ""

monitoring:
  # These two need the Prometheus Operator.
  podMonitor: false
  prometheusRule: false
  # A ConfigMap that Grafana's dashboard sidecar loads.
  grafanaDashboard: false
  # Labels for all three, if your Prometheus selects by label. For example, `release: kube-prometheus-stack`.
  labels: {}

networkPolicy:
  enabled: true
  # The NetworkPolicy peers that may call the API and the gateway. Empty allows all.
  clients: []
  # The peers that may scrape metrics. Empty allows none.
  scrapers:
    - namespaceSelector:
        matchLabels: { kubernetes.io/metadata.name: monitoring }
