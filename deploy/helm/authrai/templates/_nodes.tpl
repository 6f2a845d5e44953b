{{/* The ids that the cluster lists for a role, separated by spaces. Takes the role's values. */}}
{{- define "authrai.ids" -}}
{{ untilStep (int .firstId) (add .firstId .replicas (.pending | default 0) | int) 1 | join " " }}
{{- end }}

{{/* A node's peer address. Takes (list $ ROLE ID). */}}
{{- define "authrai.address" -}}
{{ include "authrai.nameOf" (initial .) }}-{{ last . }}.{{ include "authrai.name" (first .) }}-peers
{{- include "authrai.domain" (first .) }}:7600
{{- end }}

{{/* An entry of founding.members. Takes (list $ ROLE ID). */}}
{{- define "authrai.member" -}}
{id={{ last . }},address='{{ include "authrai.address" . }}',
{{- "" }}certificate_file='/etc/authrai/certs/node-{{ last . }}.pem'
{{- if eq (index . 1) "learner" }},voter=false{{ end }}}
{{- end }}

{{/* A node's environment, except for membership. AUTHRAI__NODE_ID must come before it. Takes (list $ ROLE). */}}
{{- define "authrai.nodeEnv" -}}
{{- $root := first . -}}
- { name: AUTHRAI__PUBLIC_URL, value: {{ quote $root.Values.publicUrl }} }
- { name: AUTHRAI__LISTEN, value: "{{ $root.Values.listenAddress }}:8080" }
# A subdirectory, because the node must own its data directory and does not own the volume.
- { name: AUTHRAI__DATA_DIR, value: /var/lib/authrai/node }
- { name: AUTHRAI_METRICS__LISTEN, value: "{{ $root.Values.listenAddress }}:9464" }
- { name: AUTHRAI_PEERS__LISTEN, value: "{{ $root.Values.listenAddress }}:7600" }
- { name: AUTHRAI_PEERS__ADVERTISE, value: {{ include "authrai.address" (append . "$(AUTHRAI__NODE_ID)") | quote }} }
- { name: AUTHRAI_PEERS__CA_FILE, value: /etc/authrai/certs/ca.pem }
- { name: AUTHRAI_PEERS__CERTIFICATE_FILE, value: "/etc/authrai/certs/node-$(AUTHRAI__NODE_ID).pem" }
- { name: AUTHRAI_PEERS__KEY_FILE, value: /etc/authrai/node.key }
{{- range $section, $settings := $root.Values.config }}
{{- range $key, $value := $settings }}
- name: AUTHRAI_{{ upper $section }}__{{ upper $key }}
  {{- /* Without toJson, 1000000 becomes 1e+06. Kubernetes expands $(NAME), and $$ escapes it. */}}
  value: {{ kindIs "string" $value | ternary $value (toJson $value) | replace "$" "$$" | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes the role's values. */}}
{{- define "authrai.nodeMounts" -}}
- { name: data, mountPath: /var/lib/authrai }
- { name: certs, mountPath: /etc/authrai/certs, readOnly: true }
# A node sees only its own private key.
- { name: keys, mountPath: /etc/authrai/node.key, subPathExpr: "node-$(AUTHRAI__NODE_ID).key", readOnly: true }
{{- include "authrai.items" .extraVolumeMounts }}
{{- end }}

{{/* Secret items named node-ID.EXTENSION. Takes (list VALUES EXTENSION), with the role's values. */}}
{{- define "authrai.nodeFiles" -}}
{{- range include "authrai.ids" (first .) | splitList " " | compact }}
- { key: node-{{ . }}.{{ last $ }}, path: node-{{ . }}.{{ last $ }} }
{{- end }}
{{- end }}

{{/*
Takes (list $ ROLE). A kubelet may read all of every Secret that its pods refer to, so a learner never refers to the
voters' Secret, not even for certificates.
*/}}
{{- define "authrai.nodeVolumes" -}}
{{- $root := first . }}
{{- $role := last . }}
{{- $section := list $root (print $role "s") }}
{{- $secret := include "authrai.secretName" $section | quote }}
{{- $values := include "authrai.values" $section | fromJson -}}
- name: certs
  projected:
    defaultMode: 0440
    sources:
      - secret:
          name: {{ $secret }}
          items:
            - { key: ca.pem, path: ca.pem }
            {{- if eq $role "voter" }}
            - { key: secrets.key, path: secrets.key }
            - { key: operator.hash, path: operator.hash }
            {{- end }}
            {{- include "authrai.nodeFiles" (list $root.Values.voters "pem") | indent 12 }}
      {{- if $root.Values.learners.replicas }}
      - secret:
          name: {{ include "authrai.secretName" (list $root "learners") | quote }}
          items: {{- include "authrai.nodeFiles" (list $root.Values.learners "pem") | indent 12 }}
      {{- end }}
- name: keys
  secret:
    secretName: {{ $secret }}
    defaultMode: 0440
    items: {{- include "authrai.nodeFiles" (list $values "key") | indent 6 }}
{{- include "authrai.items" $values.extraVolumes }}
{{- end }}

{{/* The spec of a node's PersistentVolumeClaim. Takes (list $ STORAGE). */}}
{{- define "authrai.claim" -}}
{{- $global := (first .).Values.global | default dict }}
{{- $storage := last . -}}
accessModes: [{{ $storage.accessMode }}]
{{- with coalesce $storage.className $global.defaultStorageClass $global.storageClass }}
storageClassName: {{ eq . "-" | ternary "" . | quote }}
{{- end }}
resources:
  requests: { storage: {{ $storage.size }} }
{{- end }}

{{/*
The annotations that scaling-policy.yaml compares. The voters also record the learners' ids, because the learners'
StatefulSet may be deleted rather than updated. Takes (list $ ROLE).
*/}}
{{- define "authrai.scalingAnnotations" -}}
{{- $values := (first .).Values -}}
authrai/restoring: {{ empty $values.restore.file | not | quote }}
authrai/learners-first-id: {{ int $values.learners.firstId | quote }}
authrai/learners-replicas: {{ int $values.learners.replicas | quote }}
{{- if eq (last .) "voter" }}
authrai/voters-first-id: {{ int $values.voters.firstId | quote }}
authrai/voters-replicas: {{ int $values.voters.replicas | quote }}
authrai/voters-pending: {{ int $values.voters.pending | quote }}
{{- else }}
# Otherwise, Argo CD deletes the learners before the policy can reject the voters' update.
argocd.argoproj.io/sync-options: PruneLast=true
{{- end }}
{{- end }}
