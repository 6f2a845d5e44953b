{{- $name := include "authrai.name" . }}
{{- $values := .Values.monitoring }}
{{- $cluster := $values.clusterName | default (print (include "authrai.namespace" .) "/" $name) }}
{{- $matcher := printf "authrai_cluster=%q" $cluster }}
{{- if not (or $values.podMonitor $values.clusterName) }}
{{- /* Someone else's scrape configuration may not set the label. */}}
{{- $matcher = printf "authrai_cluster=~%q" (print $cluster "|") }}
{{- end }}
{{- if and .Values.enabled $values.podMonitor }}
{{- range $component := list "nodes" (.Values.gateway.enabled | ternary "gateway" "") | compact }}
{{- $of := list $ $component }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{- include "authrai.metadata" (list $ (include "authrai.nameOf" $of) $component $values) | nindent 2 }}
spec:
  selector: {{- include "authrai.podsOf" $of | nindent 4 }}
  podMetricsEndpoints:
    - port: metrics
      relabelings:
        # The alerts expect nodes under this job name, and identify them by `instance`.
        - { action: replace, targetLabel: job, replacement: authrai{{ if eq $component "gateway" }}-gateway{{ end }} }
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
        - { action: replace, targetLabel: authrai_cluster, replacement: {{ quote $cluster }} }
{{- end }}
{{- end }}
{{- if and .Values.enabled $values.prometheusRule }}
{{- $file := .Files.Get "files/alerts.yaml" | fromYaml }}
{{- range $group := $file.groups }}
{{- $rules := list }}
{{- range $rule := $group.rules }}
{{- $isForGateways := eq $rule.alert "AuthraiGatewaysAbsent" }}
{{- $expr := $rule.expr }}
{{- if and $isForGateways $values.podMonitor }}
{{- /* The release knows that it has gateways, even if Prometheus never saw one. */}}
{{- $expr = print $expr ` or group by (authrai_cluster) (absent(up{job="authrai-gateway"}))` }}
{{- end }}
{{- /* Adds the matcher to every selector. The pattern also finds the label's own name, which is no metric. */}}
{{- $expr = regexReplaceAll `\b(up|authrai_\w+)\b` $expr "${1}{@}" | replace "authrai_cluster{@}" "authrai_cluster" }}
{{- $expr = $expr | replace "{@}{" (print "{" $matcher ",") | replace "{@}" (print "{" $matcher "}") }}
{{- if or $.Values.gateway.enabled (not $isForGateways) }}
{{- $rules = append $rules (set $rule "expr" $expr) }}
{{- end }}
{{- end }}
{{- $_ := set $group "rules" $rules }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "authrai.metadata" (list . $name "monitoring" $values) | nindent 2 }}
spec: {{- toYaml $file | nindent 2 }}
{{- end }}
{{- if and .Values.enabled $values.grafanaDashboard }}
{{- $extra := dict "labels" (merge (dict) $values.labels (dict "grafana_dashboard" "1")) }}
{{- /* The dashboard shows only this release's cluster, so it needs no variable for that. */}}
{{- $json := .Files.Get "files/dashboard.json" }}
{{- $dashboard := $json | replace `authrai_cluster=\"$cluster\"` (replace `"` `\"` $matcher) | fromJson }}
{{- $variables := list }}
{{- range $dashboard.templating.list }}
{{- if ne .name "cluster" }}{{ $variables = append $variables . }}{{ end }}
{{- end }}
{{- $_ := set $dashboard.templating "list" $variables }}
{{- /* Releases share a Grafana, in which file names, UIDs and titles must be unique. */}}
{{- $uid := print "authrai-" (sha256sum $cluster | trunc 16) }}
{{- $_ = set $dashboard "uid" $uid }}
{{- $_ = set $dashboard "title" (printf "AuthRAI (%s)" $cluster) }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "authrai.metadata" (list . (print $name "-dashboard") "monitoring" $extra) | nindent 2 }}
data:
  {{ $uid }}.json: | {{- toPrettyJson $dashboard | nindent 4 }}
{{- end }}
