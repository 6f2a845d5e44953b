{{- if and .Values.enabled .Values.serviceAccount.create }}
{{- $name := include "authrai.serviceAccountName" . -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "authrai.metadata" (list . $name "service-account" .Values.serviceAccount) | nindent 2 }}
automountServiceAccountToken: {{ .Values.serviceAccount.automount }}
{{- end }}
