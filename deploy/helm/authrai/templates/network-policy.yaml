{{- if and .Values.enabled .Values.networkPolicy.enabled }}
{{- range $component := list "nodes" (.Values.gateway.enabled | ternary "gateway" "") | compact }}
{{- $of := list $ $component }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "authrai.metadata" (list $ (include "authrai.nameOf" $of) $component) | nindent 2 }}
spec:
  policyTypes: [Ingress]
  podSelector: {{- include "authrai.podsOf" $of | nindent 4 }}
  ingress:
    - ports: [{ port: {{ eq $component "nodes" | ternary 8080 8090 }} }]
      {{- with $.Values.networkPolicy.clients }}
      from:
        # The gateway and the backups are clients too.
        - podSelector:
            matchLabels: {{- include "authrai.releaseSelector" $ | nindent 14 }}
        {{- include "authrai.items" . | indent 8 }}
      {{- end }}
    {{- if eq $component "nodes" }}
    - ports: [{ port: 7600 }]
      from:
        - podSelector: {{- include "authrai.podsOf" $of | nindent 12 }}
    {{- end }}
    {{- with $.Values.networkPolicy.scrapers }}
    - ports: [{ port: 9464 }]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
{{- with .Values.networkPolicy.egress }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "authrai.metadata" (list $ (print (include "authrai.name" $) "-egress") "egress") | nindent 2 }}
spec:
  policyTypes: [Egress]
  podSelector:
    matchLabels: {{- include "authrai.releaseSelector" $ | nindent 6 }}
  egress:
    - to:
        - podSelector:
            matchLabels: {{- include "authrai.releaseSelector" $ | nindent 14 }}
    {{- include "authrai.items" . | indent 4 }}
{{- end }}
{{- end }}
