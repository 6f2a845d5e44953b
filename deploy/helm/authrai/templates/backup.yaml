{{- if and .Values.backup.enabled (not .Values.restore.file) }}
{{- $name := include "authrai.name" . }}
{{- $values := .Values.backup }}
{{- range $values.schedules }}
{{- $file := printf "/backups/%s.backup" .name }}
---
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "authrai.metadata" (list $ (printf "%s-backup-%s" $name .name) "backup") | nindent 2 }}
spec:
  schedule: {{ quote .cron }}
  timeZone: {{ quote $values.timeZone }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  jobTemplate:
    metadata:
      labels: {{- include "authrai.selector" (list $ "backup") | nindent 8 }}
    spec:
      activeDeadlineSeconds: {{ int $values.deadlineSeconds }}
      template:
        {{- include "authrai.pod" (list $ "backup" $values) | nindent 8 }}
          restartPolicy: Never
          initContainers:
            - name: create
              # Replaces the previous file only once the new one is complete.
              args: [backup, create, {{ $file }}, --force, "--url=http://{{ $name }}"]
              {{- include "authrai.container" (list $ $values) | nindent 14 }}
              env:
                - name: AUTHRAI_OPERATOR_KEY
                  valueFrom: { secretKeyRef: { name: {{ $name }}-backup, key: key } }
                {{- include "authrai.items" $values.extraEnv | indent 16 }}
              volumeMounts:
                - { name: backups, mountPath: /backups }
                {{- include "authrai.items" $values.extraVolumeMounts | indent 16 }}
          containers:
            - name: verify
              args: [backup, verify, {{ $file }}]
              {{- include "authrai.container" (list $ $values) | nindent 14 }}
              volumeMounts:
                - { name: backups, mountPath: /backups, readOnly: true }
          volumes:
            - { name: backups, persistentVolumeClaim: { claimName: {{ quote $values.claim }} } }
            {{- include "authrai.items" $values.extraVolumes | indent 12 }}
{{- end }}
{{- end }}
