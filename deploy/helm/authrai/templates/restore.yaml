{{- if .Values.restore.file }}
{{- $name := include "authrai.name" . }}
{{- $values := .Values.voters }}
{{- $file := print "/backups/" .Values.restore.file | quote }}
{{- $claim := printf "data-%s-%d" $name (int $values.firstId) -}}
# The voters' StatefulSet adopts the claim with this name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "authrai.metadata" (list . $claim "voter") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
spec: {{- include "authrai.claim" $values | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "authrai.metadata" (list . (print $name "-restore") "restore") | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    {{- include "authrai.pod" (list . "restore" $values) | nindent 4 }}
      restartPolicy: Never
      {{- if .Values.restore.survivor }}
      initContainers:
        - name: create
          args: [backup, create, {{ $file }}, --data-dir=/survivor/node]
          {{- include "authrai.container" (list . $values) | nindent 10 }}
          volumeMounts:
            - { name: backups, mountPath: /backups }
            - { name: survivor, mountPath: /survivor }
      {{- end }}
      containers:
        - name: restore
          args: [backup, restore, {{ $file }}]
          {{- include "authrai.container" (list . $values) | nindent 10 }}
          env:
            - { name: AUTHRAI__NODE_ID, value: "{{ int $values.firstId }}" }
            {{- include "authrai.nodeEnv" (list . "voter") | nindent 12 }}
            - { name: AUTHRAI_SECRETS__KEY_FILE, value: /etc/authrai/certs/secrets.key }
            {{- include "authrai.items" $values.extraEnv | indent 12 }}
          volumeMounts:
            - { name: backups, mountPath: /backups, readOnly: true }
            {{- include "authrai.nodeMounts" $values | nindent 12 }}
      volumes:
        - { name: backups, persistentVolumeClaim: { claimName: {{ quote .Values.backup.claim }} } }
        - { name: data, persistentVolumeClaim: { claimName: {{ $claim }} } }
        {{- with .Values.restore.survivor }}
        - { name: survivor, persistentVolumeClaim: { claimName: {{ quote . }} } }
        {{- end }}
        {{- include "authrai.nodeVolumes" (list . "voter") | nindent 8 }}
{{- end }}
