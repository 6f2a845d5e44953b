# Prometheus alert rules. Scrape every node under the job name `authrai`, and every gateway under `authrai-gateway`, or
# change those names here. With several clusters, name each one in the target label `authrai_cluster`. Targets without
# it count as one cluster. docs/observability.md has an example, and docs/runbooks/ describes how to respond.
#
# Every aggregation and join must keep `authrai_cluster`. The Helm chart limits each selector to its release's cluster,
# and finds them by their metric names: `up` and `authrai_*`.
groups:
  - name: authrai
    rules:
      - alert: AuthraiNodeDown
        expr: up{job="authrai"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ with $labels.authrai_cluster }}{{ . }}: {{ end }}{{ $labels.instance }} is not responding"
          description: The cluster stays available as long as a majority of voters is up. See docs/runbooks/lost-node.md.
      # Service discovery drops a pod that has no address, so `up` has no series for it. The other nodes still know it.
      - alert: AuthraiVoterMissing
        expr: >-
          max by (authrai_cluster, member) (authrai_voter) == 1
          unless on (authrai_cluster, member) label_replace(authrai_may_serve, "member", "$1", "node", "(.+)")
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ with $labels.authrai_cluster }}{{ . }}: {{ end }}Voter {{ $labels.member }} reports no metrics"
          description: It is down, unscheduled or not scraped. See docs/runbooks/lost-node.md.
      - alert: AuthraiAbsent
        # A cluster that left service discovery has no series, so only its history can name it. An unlabeled node that
        # now reports with a label did not vanish. The last line covers a Prometheus that knows no cluster at all.
        expr: >-
          group by (authrai_cluster) (
          up{job="authrai"}
          or last_over_time(authrai_may_serve{authrai_cluster!=""}[3d])
          or (last_over_time(authrai_may_serve{authrai_cluster=""}[3d]) unless on (namespace, instance) authrai_may_serve)
          ) unless on (authrai_cluster) authrai_may_serve
          or (absent_over_time(authrai_may_serve[3d]) unless on () up{job="authrai"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ with $labels.authrai_cluster }}{{ . }}: {{ end }}No node reports metrics"
          description: The cluster is down or not scraped, so its other alerts cannot fire. See docs/runbooks/lost-quorum.md.
      - alert: AuthraiGatewaysAbsent
        expr: >-
          group by (authrai_cluster) (
          up{job="authrai-gateway"} or last_over_time(up{job="authrai-gateway",authrai_cluster!=""}[3d])
          ) unless on (authrai_cluster) up{job="authrai-gateway"} == 1
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ with $labels.authrai_cluster }}{{ . }}: {{ end }}No gateway reports metrics"
          description: Every gateway is down, unscheduled or not scraped. Check their logs. See docs/observability.md.
      - alert: AuthraiClustersMixed
        # At most one leader of a cluster has a majority.
        expr: >-
          count by (authrai_cluster)
          (authrai_leads == 1 unless ignoring (reason) authrai_not_ready{reason="no_leader"} == 1) > 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end -}}
            Several clusters are monitored as one, so they can mask each other's alerts
          description: Give each its own authrai_cluster label, and scrape each node once. See docs/observability.md.
      - alert: AuthraiNoLeader
        # A leader that has lost its majority keeps its role, but reports `no_leader`.
        expr: >-
          count by (authrai_cluster) (authrai_leads)
          unless count by (authrai_cluster)
          (authrai_leads == 1 unless ignoring (reason) authrai_not_ready{reason="no_leader"} == 1)
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ with $labels.authrai_cluster }}{{ . }}: {{ end }}The cluster has no leader"
          description: No node can write, and none can verify once its lease expires. See docs/runbooks/lost-quorum.md.
      - alert: AuthraiCannotVerify
        expr: authrai_may_serve == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ with $labels.authrai_cluster }}{{ . }}: {{ end }}{{ $labels.instance }} cannot verify tokens"
          description: The node has no lease. The AuthraiNotReady alert gives the reason.
      - alert: AuthraiNotReady
        expr: authrai_not_ready == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end -}}
            {{ $labels.instance }} is not ready: {{ $labels.reason }}
          description: See the /readyz response, the node's log and docs/cluster.md for the fix.
      - alert: AuthraiVerificationsRejected
        expr: increase(authrai_verification_unavailable_total[5m]) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end -}}
            {{ $labels.instance }} is rejecting verification requests
          description: Clients get 503 verification_unavailable. Send them to another node, and check /readyz.
      - alert: AuthraiRevokesWait
        expr: histogram_quantile(0.9, sum by (authrai_cluster, le) (rate(authrai_revoke_wait_seconds_bucket[10m]))) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ with $labels.authrai_cluster }}{{ . }}: {{ end }}Revocations are delayed by a flapping node"
          description: A revocation does not return until a failed node's lease expires. Stop or repair that node.
      - alert: AuthraiServerErrors
        expr: >-
          sum by (authrai_cluster, instance) (rate(authrai_http_requests_total{status=~"5.."}[5m]))
          / sum by (authrai_cluster, instance) (rate(authrai_http_requests_total[5m])) > 0.01
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end -}}
            {{ $labels.instance }} is failing more than 1% of requests
          description: The node logs each failed request at WARN level, with its request_id.
      - alert: AuthraiNodeBehind
        expr: >-
          max by (authrai_cluster) (authrai_applied_index)
          - on (authrai_cluster) group_right () authrai_applied_index > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end }}{{ $labels.instance }} is lagging behind the log
          description: Its disk or network is too slow.
      - alert: AuthraiSnapshotRejected
        expr: increase(authrai_snapshots_rejected_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end }}{{ $labels.instance }} cannot read its snapshot back
          description: The log grows until a snapshot succeeds. See docs/runbooks/damaged-store.md.
      - alert: AuthraiAuditGap
        expr: authrai_audit_lost_events > 0 or authrai_audit_repairing > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end -}}
            {{ $labels.instance }} cannot read some audit events because of disk damage
          description: Only reads of those events fail. Check the disk. See docs/runbooks/damaged-store.md.
      - alert: AuthraiDiskAlmostFull
        expr: authrai_disk_free_bytes < 0.1 * authrai_disk_total_bytes
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end }}{{ $labels.instance }} has less than 10% free disk space
          description: A node with a full disk stops. See docs/runbooks/out-of-space.md.
      - alert: AuthraiDiskFillsUp
        # A mostly empty disk is exempt, because a new node grows quickly until retention starts to prune.
        expr: >-
          authrai_disk_free_bytes / -(deriv(authrai_disk_free_bytes[1d]) < 0) / 86400 < 14
          and authrai_disk_free_bytes < 0.6 * authrai_disk_total_bytes
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end -}}
            The disk of {{ $labels.instance }} will be full in {{ $value | printf "%.1f" }} days
          description: This extrapolates the last 24 hours. See docs/runbooks/out-of-space.md.
      - alert: AuthraiCapacityLow
        expr: authrai_limit_used_ratio > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end -}}
            Someone has used over 80% of their limit on {{ $labels.limit }}
          description: Run `authrai cluster doctor` to see who. See docs/runbooks/out-of-space.md.
      - alert: AuthraiShareExhausted
        expr: increase(authrai_capacity_rejections_total{limit!="cluster"}[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end -}}
            Writes are rejected because one {{ $labels.limit }}'s share is exhausted
          description: Either a client is misbehaving, or the cluster is too small. See docs/runbooks/out-of-space.md.
      - alert: AuthraiClusterFull
        expr: increase(authrai_capacity_rejections_total{limit="cluster"}[5m]) > 0
        labels: { severity: critical }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end }}The cluster is full, and rejects new tokens and calls
          description: Verification and revocation still work. See docs/runbooks/out-of-space.md.
      - alert: AuthraiArchiveFails
        expr: authrai_archive_failing == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end }}{{ $labels.instance }} cannot archive the audit log
          description: Nothing is lost, but the disks are filling up. `authrai cluster doctor` names the cause. See docs/audit-siem.md.
      - alert: AuthraiRetentionHeld
        expr: authrai_retention_held_age_seconds > 0
        for: 30m
        labels: { severity: info }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end -}}
            A webhook is holding audit events on the nodes past their retention period
          description: "`authrai cluster doctor` names the webhook and its organization. See docs/audit-siem.md."
      - alert: AuthraiCertificateEnds
        expr: authrai_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end -}}
            The {{ $labels.of }} certificate on {{ $labels.instance }} expires within two weeks
          description: Renew it. See docs/runbooks/rotation.md.
      - alert: AuthraiConnectionsRejected
        expr: rate(authrai_connections_shed_total{reason=~"total|descriptors"}[5m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end }}{{ $labels.instance }} is at its connection limit
          description: Raise server.connections_max and the open file limit, or add a node.
      - alert: AuthraiWebhooksFail
        # By default, an event's fourth attempt comes within 40 minutes, so a short outage is over by then. The second
        # test catches a webhook that only sometimes succeeds: at 1000 open retries, its new events wait.
        expr: >-
          max by (authrai_cluster) (authrai_webhook_failing_age_seconds) > 600
          or max by (authrai_cluster) (authrai_webhook_open_retries) >= 1000
        for: 30m
        labels: { severity: info }
        annotations:
          summary: "{{ with $labels.authrai_cluster }}{{ . }}: {{ end }}A webhook keeps failing"
          description: The dashboard's Webhooks page shows each endpoint and its last error.
      - alert: AuthraiVersionRaisePending
        # A node without these metrics runs an older release, and so may a voter that does not report. Looking back an
        # hour keeps a restart from resetting the timer.
        expr: >-
          min by (authrai_cluster) (last_over_time(authrai_supported_version[1h]))
          > max by (authrai_cluster) (last_over_time(authrai_active_version[1h]))
          unless on (authrai_cluster) (authrai_may_serve unless on (authrai_cluster, instance) authrai_supported_version)
          unless on (authrai_cluster) (
          authrai_voter == 1 unless on (authrai_cluster, member)
          label_replace(last_over_time(authrai_may_serve[1h]), "member", "$1", "node", "(.+)")
          )
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.authrai_cluster }}{{ . }}: {{ end -}}
            Every node supports state machine version {{ $value }}, but it is not active
          description: Its safety fixes wait for `authrai cluster raise-version`. See docs/runbooks/versions.md.
      - alert: AuthraiTimeZonesDiffer
        # A node without the metric runs an older release, which has other data. If the target has a `release` label of
        # its own, Prometheus renames ours to `exported_release`.
        expr: >-
          count by (authrai_cluster) (
          group by (authrai_cluster, release, exported_release)
          (authrai_time_zones_info == 1 or on (authrai_cluster, instance) authrai_may_serve)
          ) > 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ with $labels.authrai_cluster }}{{ . }}: {{ end }}Nodes use different time zone data"
          description: Rules can decide differently by node, and a budget can reset twice. See docs/runbooks/versions.md.
