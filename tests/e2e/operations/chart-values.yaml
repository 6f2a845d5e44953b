# Turns on every part of the Helm chart.
publicUrl: https://Auth.example.com:8443/
image: { repository: registry.example.com/authrai, tag: 1.2.3 }
config:
  oauth: { any_client_document: true }
  plans: { offered: "[{ name = 'unlimited', price = '$$5 or $(PRICE)', requests_per_second = 100 }]" }
  server: { drain_ms: 120000 }
  storage: { snapshot_every_entries: 1000000 }
commonLabels: { cost-center: "42" }
commonAnnotations: { example.com/owner: platform }
serviceAccount: { name: archive, annotations: { example.com/role: archive } }
extraEnv: [{ name: AWS_REGION, value: eu-west-1 }]
extraVolumes: [{ name: extra, configMap: { name: extra } }]
extraVolumeMounts: [{ name: extra, mountPath: /etc/extra }]
podAnnotations: { example.com/team: identity }
podLabels: { team: identity }
nodeSelector: { pool: trusted }
tolerations: [{ key: dedicated, operator: Exists }]
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{ matchExpressions: [{ key: pool, operator: Exists }] }]
priorityClassName: high
runtimeClassName: sandbox
schedulerName: packing
hostUsers: false
dnsPolicy: ClusterFirst
dnsConfig: { options: [{ name: ndots, value: "2" }] }
hostAliases: [{ ip: 192.0.2.7, hostnames: [idp.example.com] }]
imagePullSecrets: [{ name: registry }]
topologySpreadConstraints: [{ topologyKey: rack, maxSkew: 1, whenUnsatisfiable: DoNotSchedule }]
workloadAnnotations: { example.com/reload: "true" }
podSecurityContext: { runAsUser: 1000680000 }
containerSecurityContext: { runAsGroup: 2000 }
startupProbe: { failureThreshold: 60 }
extraEnvFrom: [{ configMapRef: { name: proxy } }]
extraContainers:
  - &sidecar
    name: sidecar
    image: registry.example.com/sidecar:1
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
extraInitContainers: [{ <<: *sidecar, name: prepare }]
voters: { storage: { labels: { tier: gold }, annotations: { example.com/snapshot: daily } } }
learners: { replicas: 2, storage: { size: 1Ti, className: fast } }
ingress: &ingress { enabled: true, className: traefik, annotations: { example.com/a: b }, tlsSecret: tls }
gateway:
  enabled: true
  ingress: { <<: *ingress, host: tools.example.com }
  service: { type: LoadBalancer, port: 8443, nodePort: 30443, loadBalancerSourceRanges: [192.0.2.0/24] }
backup: { enabled: true, claim: backups }
restore: { survivor: data-authrai-2 }
monitoring: { podMonitor: true, prometheusRule: true, grafanaDashboard: true, labels: { release: prometheus } }
networkPolicy:
  clients: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: agents } } }]
  egress: [{ ports: [{ port: 53, protocol: UDP }] }]
