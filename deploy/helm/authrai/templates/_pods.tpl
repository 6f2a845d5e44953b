{{/* What all pods share. VALUES is always the result of "authrai.values". */}}

{{/*
A section's values as JSON, combined with the top-level pod settings: lists are concatenated, and the section's map
entries and scalars win. Takes (list $ SECTION).
*/}}
{{- define "authrai.values" -}}
{{- $root := first . }}
{{- $values := omit $root.Values "service" "ingress" "existingSecret" | deepCopy }}
{{- range $key, $own := get $root.Values (last .) }}
  {{- $shared := get $values $key }}
  {{- if kindIs "map" $shared }}
    {{- range $name, $value := $own }}{{ $_ := set $shared $name $value }}{{ end }}
  {{- else if kindIs "slice" $shared }}
    {{- $_ := set $values $key (concat $shared $own) }}
  {{- else }}
    {{- $_ := set $values $key $own }}
  {{- end }}
{{- end }}
{{- toJson $values }}
{{- end }}

{{/* Omits nulls, and the ids that OpenShift assigns. Takes (list $ CONTEXT). */}}
{{- define "authrai.securityContext" -}}
{{- $root := first . }}
{{- $context := dict }}
{{- range $key, $value := last . }}
  {{- if not (kindIs "invalid" $value) }}{{ $_ := set $context $key $value }}{{ end }}
{{- end }}

{{- $global := $root.Values.global | default dict }}
{{- $mode := dig "compatibility" "openshift" "adaptSecurityContext" "auto" $global }}
{{- $isDetected := $root.Capabilities.APIVersions.Has "security.openshift.io/v1" }}
{{- $isOpenShift := or $isDetected (eq (toString $global.openshift) "true") }}
{{- if or (eq $mode "force") (and (ne $mode "disabled") $isOpenShift) }}
  {{- $context = omit $context "runAsUser" "runAsGroup" "fsGroup" }}
{{- end }}
{{- toJson $context }}
{{- end }}

{{/* A pod template up to its containers. Takes (list $ COMPONENT VALUES). */}}
{{- define "authrai.pod" -}}
{{- $root := first . }}
{{- $values := last . }}
{{- $global := $root.Values.global | default dict }}
{{- $extra := dict "labels" $values.podLabels "annotations" $values.podAnnotations -}}
metadata: {{- include "authrai.templateMetadata" (append (initial .) $extra) | nindent 2 }}
spec:
  serviceAccountName: {{ $values.serviceAccountName | default (include "authrai.serviceAccountName" $root) | quote }}
  automountServiceAccountToken: {{ dig "automountServiceAccountToken" $root.Values.serviceAccount.automount $values }}
  enableServiceLinks: false
  securityContext: {{ include "authrai.securityContext" (list $root $values.podSecurityContext) }}
  {{- if hasKey $values "hostUsers" }}
  hostUsers: {{ $values.hostUsers }}
  {{- end }}
  {{- $pullSecrets := list }}
  {{- range concat ($global.imagePullSecrets | default list) ($values.imagePullSecrets | default list) }}
  {{- $pullSecrets = append $pullSecrets (kindIs "string" . | ternary (dict "name" .) .) }}
  {{- end }}
  {{- with uniq $pullSecrets }}
  imagePullSecrets: {{ toJson . }}
  {{- end }}
  {{- with $values.priorityClassName | default $global.priorityClassName }}
  priorityClassName: {{ quote . }}
  {{- end }}
  {{- range $key := list
    "nodeSelector" "tolerations" "affinity" "runtimeClassName" "schedulerName" "dnsPolicy" "dnsConfig" "hostAliases"
  }}
  {{- with get $values $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- include "authrai.spread" . | nindent 2 }}
{{- end }}

{{/* By default, spreads pods over machines, and if possible over zones. Takes (list $ COMPONENT VALUES). */}}
{{- define "authrai.spread" -}}
{{- $selector := dict "matchLabels" (include "authrai.selector" (initial .) | fromYaml) -}}
topologySpreadConstraints:
  {{- range (last .).topologySpreadConstraints }}
  - {{ set (deepCopy .) "labelSelector" (.labelSelector | default $selector) | toJson }}
  {{- else }}
  - topologyKey: kubernetes.io/hostname
    maxSkew: 1
    whenUnsatisfiable: {{ eq (index . 1) "voter" | ternary "DoNotSchedule" "ScheduleAnyway" }}
    nodeTaintsPolicy: Honor
    labelSelector: {{ toJson $selector }}
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector: {{ toJson $selector }}
  {{- end }}
{{- end }}

{{- define "authrai.image" -}}
{{- $image := .Values.image }}
{{- $repository := $image.repository }}
{{- with (.Values.global).imageRegistry | default $image.registry }}
  {{- /* As in Docker, the first component is a registry if it looks like a host. */}}
  {{- $repository = print (trimSuffix "/" .) "/" (regexReplaceAll `^([^/]*[.:][^/]*|localhost)/` $repository "") }}
{{- end }}
{{- $repository }}:{{ $image.tag | default .Chart.AppVersion }}{{ with $image.digest }}@{{ . }}{{ end }}
{{- end }}

{{/* The fields that all containers share. Takes (list $ VALUES). */}}
{{- define "authrai.container" -}}
{{- $root := first . }}
{{- $values := last . -}}
image: {{ include "authrai.image" $root | quote }}
imagePullPolicy: {{ $root.Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
resources: {{ toJson $values.resources }}
securityContext: {{ include "authrai.securityContext" (list $root $values.containerSecurityContext) }}
{{- with $values.extraEnvFrom }}
envFrom: {{ toJson . }}
{{- end }}
{{- end }}

{{/* A Job's init containers. Its extra containers become native sidecars, so that it completes. Takes VALUES. */}}
{{- define "authrai.jobInitContainers" -}}
{{- include "authrai.items" .extraInitContainers }}
{{- range .extraContainers }}
- {{ merge (dict "restartPolicy" "Always") . | toJson }}
{{- end }}
{{- end }}

{{/* Takes (list READINESS_PATH VALUES). */}}
{{- define "authrai.probes" -}}
{{- $values := last . }}
{{- $ready := dict "httpGet" (dict "path" (first .) "port" "http") }}
{{- $alive := dict "httpGet" (dict "path" "/healthz" "port" "http") -}}
readinessProbe: {{ merge $ready ($values.readinessProbe | default dict) | toJson }}
{{- range $probe := list "livenessProbe" "startupProbe" }}
{{- with get $values $probe }}
{{ $probe }}: {{ merge (dict) $alive . | toJson }}
{{- end }}
{{- end }}
{{- end }}
