{{/* Templates that take a list expect the root context first. */}}

{{- define "authrai.name" -}}
{{ .Release.Name }}{{ if not (contains "authrai" .Release.Name) }}-authrai{{ end }}
{{- end }}

{{/* The name of a component's workload and Service. Takes (list $ COMPONENT). */}}
{{- define "authrai.nameOf" -}}
{{ include "authrai.name" (first .) }}{{ if ne (last .) "voter" }}-{{ last . }}{{ end }}
{{- end }}

{{/* Selectors and claim templates are immutable, so these labels must never change. Takes (list $ COMPONENT). */}}
{{- define "authrai.selector" -}}
app.kubernetes.io/name: authrai
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* Takes (list $ COMPONENT). */}}
{{- define "authrai.labels" -}}
{{ include "authrai.selector" . }}
{{- with first . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- end }}
{{- end }}

{{/* Takes (list $ NAME COMPONENT). */}}
{{- define "authrai.metadata" -}}
name: {{ index . 1 }}
namespace: {{ (first .).Release.Namespace | quote }}
labels: {{- include "authrai.labels" (list (first .) (last .)) | nindent 2 }}
{{- end }}

{{/* A label selector, in which the component `nodes` means voters and learners. Takes (list $ COMPONENT). */}}
{{- define "authrai.podsOf" -}}
matchLabels:
  app.kubernetes.io/name: authrai
  app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
matchExpressions:
  - key: app.kubernetes.io/component
    operator: In
    values: [{{ eq (last .) "nodes" | ternary "voter, learner" (last .) }}]
{{- end }}

{{/* A pod template up to its containers. Takes (list $ COMPONENT VALUES). */}}
{{- define "authrai.pod" -}}
{{- $root := first . }}
{{- $component := index . 1 }}
{{- $values := last . -}}
metadata:
  labels:
    {{- include "authrai.selector" (list $root $component) | nindent 4 }}
    {{- with $values.podLabels }}{{ toYaml . | nindent 4 }}{{ end }}
  {{- with $values.podAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    # Otherwise, every start makes every file on the volume accessible to the group.
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: { type: RuntimeDefault }
  {{- with $root.Values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ quote . }}
    {{- end }}
  {{- end }}
  {{- range $key := list "nodeSelector" "tolerations" "affinity" "priorityClassName" "serviceAccountName" }}
  {{- with get $values $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
{{- end }}

{{/* Spreads pods over machines, and if possible over zones. Takes (list $ COMPONENT). */}}
{{- define "authrai.spread" -}}
topologySpreadConstraints:
  - topologyKey: kubernetes.io/hostname
    maxSkew: 1
    whenUnsatisfiable: {{ eq (last .) "voter" | ternary "DoNotSchedule" "ScheduleAnyway" }}
    nodeTaintsPolicy: Honor
    labelSelector:
      matchLabels: {{- include "authrai.selector" . | nindent 8 }}
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "authrai.selector" . | nindent 8 }}
{{- end }}

{{/* The fields that all containers share. Takes (list $ VALUES). */}}
{{- define "authrai.container" -}}
{{- with first . -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
resources: {{ toJson (last .).resources }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* Continues a YAML list with the items of a list, which may be nil. */}}
{{- define "authrai.items" -}}
{{- range . }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* Takes the readiness path. */}}
{{- define "authrai.probes" -}}
readinessProbe:
  httpGet: { path: {{ . }}, port: http }
  periodSeconds: 2
  timeoutSeconds: 2
livenessProbe:
  httpGet: { path: /healthz, port: http }
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
{{- end }}

{{/* Takes (list $ COMPONENT). */}}
{{- define "authrai.disruptionBudget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "authrai.metadata" (list (first .) (include "authrai.nameOf" .) (last .)) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "authrai.selector" . | nindent 6 }}
{{- end }}
