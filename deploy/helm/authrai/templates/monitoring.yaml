{{- $name := include "authrai.name" . }}
{{- $values := .Values.monitoring }}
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
{{- end }}
{{- end }}
{{- if and .Values.enabled $values.prometheusRule }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "authrai.metadata" (list . $name "monitoring" $values) | nindent 2 }}
spec: {{- .Files.Get "files/alerts.yaml" | nindent 2 }}
{{- end }}
{{- if and .Values.enabled $values.grafanaDashboard }}
{{- $extra := dict "labels" (merge (dict) $values.labels (dict "grafana_dashboard" "1")) }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "authrai.metadata" (list . (print $name "-dashboard") "monitoring" $extra) | nindent 2 }}
data:
  authrai.json: | {{- .Files.Get "files/dashboard.json" | nindent 4 }}
{{- end }}
