{{- if .Values.gateway.enabled }}
{{- $of := list . "gateway" }}
{{- $name := include "authrai.nameOf" $of }}
{{- $values := .Values.gateway -}}
apiVersion: v1
kind: Service
metadata: {{- include "authrai.metadata" (list . $name "gateway") | nindent 2 }}
spec:
  selector: {{- include "authrai.selector" $of | nindent 4 }}
  ports:
    - { name: http, port: 80, targetPort: http }
---
{{ include "authrai.disruptionBudget" $of }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "authrai.metadata" (list . $name "gateway") | nindent 2 }}
spec:
  replicas: {{ int $values.replicas }}
  strategy:
    rollingUpdate: { maxUnavailable: 0 }
  selector:
    matchLabels: {{- include "authrai.selector" $of | nindent 6 }}
  template:
    {{- include "authrai.pod" (append $of $values) | nindent 4 }}
      {{- include "authrai.spread" $of | nindent 6 }}
      # Calls get 25 seconds to finish.
      terminationGracePeriodSeconds: 45
      containers:
        - name: gateway
          args:
            - gateway
            - run
            - --config=/etc/gateway/gateway.yaml
            - --listen=0.0.0.0:8090
            - --metrics-listen=0.0.0.0:9464
            - --log-format=json
          {{- include "authrai.container" (list . $values) | nindent 10 }}
          envFrom: [{ secretRef: { name: {{ $name }} } }]
          {{- with $values.extraEnv }}
          env: {{ toJson . }}
          {{- end }}
          ports:
            - { name: http, containerPort: 8090 }
            - { name: metrics, containerPort: 9464 }
          {{- include "authrai.probes" "/readyz" | nindent 10 }}
          {{- if semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version }}
          # Keeps serving until Kubernetes has removed the pod from its Service.
          lifecycle: { preStop: { sleep: { seconds: 10 } } }
          {{- end }}
          volumeMounts:
            - { name: files, mountPath: /etc/gateway, readOnly: true }
            {{- include "authrai.items" $values.extraVolumeMounts | indent 12 }}
      volumes:
        - { name: files, configMap: { name: {{ $name }} } }
        {{- include "authrai.items" $values.extraVolumes | indent 8 }}
{{- end }}
