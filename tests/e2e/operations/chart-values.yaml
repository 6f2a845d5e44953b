# Turns on every part of the Helm chart.
publicUrl: https://Auth.example.com:8443/
image: { repository: registry.example.com/authrai, tag: 1.2.3, pullSecrets: [registry] }
config:
  oauth: { any_client_document: true }
  plans: { offered: "[{ name = 'unlimited', price = '$$5 or $(PRICE)', requests_per_second = 100 }]" }
  server: { drain_ms: 120000 }
  storage: { snapshot_every_entries: 1000000 }
voters: &pod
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
  serviceAccountName: archive
learners: { <<: *pod, replicas: 2, storage: { size: 1Ti, className: fast } }
ingress: &ingress { enabled: true, className: traefik, annotations: { example.com/a: b }, tlsSecret: tls }
gateway: { <<: *pod, enabled: true, ingress: { <<: *ingress, host: tools.example.com } }
backup: { <<: *pod, enabled: true, claim: backups }
restore: { survivor: data-authrai-2 }
monitoring: { podMonitor: true, prometheusRule: true, grafanaDashboard: true, labels: { release: prometheus } }
networkPolicy:
  clients: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: agents } } }]
