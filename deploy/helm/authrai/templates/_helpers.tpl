{{/* Names, metadata and shared objects. Templates that take a list expect the root context first. */}}

{{/* As a subchart, .Chart.Name is the alias, which may have capitals. */}}
{{- define "authrai.appName" -}}
{{ .Values.nameOverride | default .Chart.Name | lower }}
{{- end }}

{{- define "authrai.name" -}}
{{- $app := include "authrai.appName" . }}
{{- $derived := contains $app .Release.Name | ternary .Release.Name (print .Release.Name "-" $app) }}
{{- .Values.fullnameOverride | default $derived }}
{{- end }}

{{- define "authrai.namespace" -}}
{{ .Values.namespaceOverride | default .Release.Namespace }}
{{- end }}

{{/* What follows a Service's name in its DNS name. */}}
{{- define "authrai.domain" -}}
{{ with .Values.clusterDomain }}.{{ include "authrai.namespace" $ }}.svc.{{ . }}{{ end }}
{{- end }}

{{/* The name of a component's workload and Service. Takes (list $ COMPONENT). */}}
{{- define "authrai.nameOf" -}}
{{ include "authrai.name" (first .) }}{{ if ne (last .) "voter" }}-{{ last . }}{{ end }}
{{- end }}

{{/* Takes (list $ SECTION), where SECTION is voters, learners, gateway or backup. */}}
{{- define "authrai.secretName" -}}
{{- $root := first . }}
{{- $section := last . }}
{{- $values := eq $section "voters" | ternary $root.Values (get $root.Values $section) }}
{{- $values.existingSecret | default (print (include "authrai.name" $root) "-" $section) }}
{{- end }}

{{- define "authrai.serviceAccountName" -}}
{{- $account := .Values.serviceAccount }}
{{- $account.name | default ($account.create | ternary (include "authrai.name" .) "default") }}
{{- end }}

{{/* Selectors are immutable, so these labels must never change. */}}
{{- define "authrai.releaseSelector" -}}
app.kubernetes.io/name: {{ include "authrai.appName" . | quote }}
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{/* Takes (list $ COMPONENT). */}}
{{- define "authrai.selector" -}}
{{ include "authrai.releaseSelector" (first .) }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* A label selector, in which the component `nodes` means voters and learners. Takes (list $ COMPONENT). */}}
{{- define "authrai.podsOf" -}}
matchLabels: {{- include "authrai.releaseSelector" (first .) | nindent 2 }}
matchExpressions:
  - key: app.kubernetes.io/component
    operator: In
    values: [{{ eq (last .) "nodes" | ternary "voter, learner" (last .) }}]
{{- end }}

{{/*
Omits versions, so that a new chart does not restart unchanged pods. Takes (list $ COMPONENT EXTRA), where EXTRA may
have `labels` and `annotations`.
*/}}
{{- define "authrai.templateMetadata" -}}
{{- $values := (first .).Values }}
{{- $extra := last . }}
{{- $labels := include "authrai.selector" (initial .) | fromYaml }}
{{- range list $extra.labels $values.commonLabels ($values.global).commonLabels | compact }}
{{- $labels = merge $labels . }}
{{- end -}}
labels: {{- toYaml $labels | nindent 2 }}
{{- with merge (dict) ($extra.annotations | default dict) ($values.commonAnnotations | default dict) }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Takes (list $ NAME COMPONENT), and optionally EXTRA as above. */}}
{{- define "authrai.metadata" -}}
{{- $root := first . }}
{{- $extra := eq (len .) 4 | ternary (last .) dict }}
{{- $metadata := include "authrai.templateMetadata" (list $root (index . 2) $extra) | fromYaml }}
{{- $_ := merge $metadata.labels (dict
  "app.kubernetes.io/version" $root.Chart.AppVersion
  "app.kubernetes.io/managed-by" $root.Release.Service
  "helm.sh/chart" (print $root.Chart.Name "-" $root.Chart.Version | replace "+" "_")
) -}}
name: {{ index . 1 | quote }}
namespace: {{ include "authrai.namespace" $root | quote }}
{{ toYaml $metadata }}
{{- end }}

{{/* Continues a YAML list with the items of a list, which may be nil. */}}
{{- define "authrai.items" -}}
{{- range . }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* Takes (list $ NAME COMPONENT VALUES), with the Service's values. */}}
{{- define "authrai.service" -}}
{{- $service := last . -}}
apiVersion: v1
kind: Service
metadata: {{- include "authrai.metadata" . | nindent 2 }}
spec:
  {{- omit $service "port" "nodePort" "labels" "annotations" | toYaml | nindent 2 }}
  selector: {{- include "authrai.selector" (list (first .) (index . 2)) | nindent 4 }}
  ports:
    - name: http
      targetPort: http
      {{- pick $service "port" "nodePort" | toYaml | nindent 6 }}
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
