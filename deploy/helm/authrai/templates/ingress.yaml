{{- $hosts := dict "voter" (urlParse .Values.publicUrl).hostname "gateway" .Values.gateway.ingress.host }}
{{- range $component, $ingress := dict "voter" .Values.ingress "gateway" .Values.gateway.ingress }}
{{- if and $.Values.enabled $ingress.enabled }}
{{- $name := include "authrai.nameOf" (list $ $component) }}
{{- $host := get $hosts $component | lower | quote }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {{- include "authrai.metadata" (list $ $name $component $ingress) | nindent 2 }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  tls:
    - hosts: [{{ $host }}]
      {{- with $ingress.tlsSecret }}
      secretName: {{ quote . }}
      {{- end }}
  rules:
    - host: {{ $host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: { service: { name: {{ $name }}, port: { name: http } } }
{{- end }}
{{- end }}
