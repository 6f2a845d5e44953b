{{- if .Values.enabled }}
{{- $name := include "authrai.name" . -}}
# Gives each node a DNS name for its peers.
apiVersion: v1
kind: Service
metadata: {{- include "authrai.metadata" (list . (print $name "-peers") "peers") | nindent 2 }}
spec:
  clusterIP: None
  # No node is ready until it has reached the others.
  publishNotReadyAddresses: true
  selector: {{- include "authrai.releaseSelector" . | nindent 4 }}
  ports:
    - { name: peers, port: 7600, targetPort: peers }

{{- $roles := list "voter" }}
{{- /* After the last learner is gone, its StatefulSet still records which ids were used. */}}
{{- if or .Values.learners.replicas (gt (int .Values.learners.firstId) 101) }}
{{- $roles = append $roles "learner" }}
{{- end }}
{{- range $role := $roles }}
{{- $of := list $ $role }}
{{- $workload := include "authrai.nameOf" $of }}
{{- $values := include "authrai.values" (list $ (print $role "s")) | fromJson }}
{{- $service := eq $role "voter" | ternary $.Values.service $values.service }}
{{- $internal := pick $service "port" "labels" "ipFamilyPolicy" "ipFamilies" | merge (dict "type" "ClusterIP") }}
---
{{ include "authrai.service" (list $ $workload $role $service) }}
---
# Without a quorum no node is ready, but nodes still serve verifications with `max_staleness`.
{{ include "authrai.service" (list $ (print $workload "-all") $role (set $internal "publishNotReadyAddresses" true)) }}
{{- if ($values.podDisruptionBudget).enabled }}
---
{{ include "authrai.disruptionBudget" $of }}
{{- end }}

{{- $members := list }}
{{- range include "authrai.ids" $.Values.voters | splitList " " }}
{{- $members = append $members (include "authrai.member" (list $ "voter" .)) }}
{{- end }}
{{- $learners := include "authrai.ids" $.Values.learners | splitList " " | compact }}
{{- range eq $role "voter" | ternary $learners (list "$(AUTHRAI__NODE_ID)") }}
{{- $members = append $members (include "authrai.member" (list $ "learner" .)) }}
{{- end }}
{{- $annotations := merge (include "authrai.scalingAnnotations" $of | fromYaml) $values.workloadAnnotations }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "authrai.metadata" (list $ $workload $role (dict "annotations" $annotations)) | nindent 2 }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ empty $.Values.restore.file | ternary (int $values.replicas) 0 }}
  ordinals: { start: {{ int $values.firstId }} }
  # The first voter is not ready until the others run, both at founding and after a full restart.
  podManagementPolicy: Parallel
  # Lets a restarted node rejoin its Service before the next one leaves.
  minReadySeconds: 5
  selector:
    matchLabels: {{- include "authrai.selector" $of | nindent 6 }}
  template:
    {{- include "authrai.pod" (append $of $values) | nindent 4 }}
      {{- $server := $.Values.config.server | default dict }}
      {{- $drain := div (dig "drain_ms" 1000 $server) 1000 }}
      terminationGracePeriodSeconds: {{ add $drain (dig "shutdown_grace_s" 20 $server) 30 }}
      {{- with $values.extraInitContainers }}
      initContainers: {{ toJson . }}
      {{- end }}
      containers:
        - name: authrai
          args: [serve]
          {{- include "authrai.container" (list $ $values) | nindent 10 }}
          env:
            - name: AUTHRAI__NODE_ID
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            {{- include "authrai.nodeEnv" $of | nindent 12 }}
            - { name: AUTHRAI_FOUNDING__MEMBERS, value: {{ printf "[%s]" (join ", " $members) | quote }} }
            {{- if eq $role "voter" }}
            - { name: AUTHRAI_FOUNDING__KEY_FILE, value: /etc/authrai/certs/secrets.key }
            - { name: AUTHRAI_FOUNDING__OPERATOR_KEY_HASH_FILE, value: /etc/authrai/certs/operator.hash }
            {{- else }}
            - { name: AUTHRAI_PEERS__VOTER, value: "false" }
            {{- end }}
            {{- include "authrai.items" $values.extraEnv | indent 12 }}
          ports:
            - { name: http, containerPort: 8080 }
            - { name: peers, containerPort: 7600 }
            - { name: metrics, containerPort: 9464 }
          {{- /* Not /readyz, which a faulty leader can make fail on every node. */}}
          {{- include "authrai.probes" (list "/readyz/verify" $values) | nindent 10 }}
          volumeMounts: {{- include "authrai.nodeMounts" $values | nindent 12 }}
        {{- include "authrai.items" $values.extraContainers | indent 8 }}
      volumes: {{- include "authrai.nodeVolumes" $of | nindent 8 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        {{- /* Claim templates are immutable, so they omit commonLabels and commonAnnotations. */}}
        {{- range $key := list "labels" "annotations" }}
        {{- with get $values.storage $key }}
        {{ $key }}: {{ toJson . }}
        {{- end }}
        {{- end }}
      spec: {{- include "authrai.claim" (list $ $values.storage) | nindent 8 }}
{{- end }}
{{- end }}
