{{- $name := include "amqp.gateway" . }}
{{- $nats := .Values.nats.name }}
{{- $isSingle := eq .Values.mode "single" }}
apiVersion: apps/v1
kind: {{ ternary "StatefulSet" "Deployment" $isSingle }}
metadata:
  name: {{ $name }}
  labels: { app.kubernetes.io/name: {{ $name }} }
spec:
  {{- $replicas := .Values.gateway.replicas }}
  replicas: {{ kindIs "invalid" $replicas | ternary (ternary 1 2 $isSingle) $replicas }}
  selector:
    matchLabels: { app.kubernetes.io/name: {{ $name }} }
  {{- if $isSingle }}
  serviceName: {{ $name }}
  # The ordered policy would never replace a pod that a wrong setting keeps from starting.
  podManagementPolicy: Parallel
  {{- include "amqp.volumeClaim" . | nindent 2 }}
  {{- else }}
  # A new gateway is ready before an old one stops.
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  {{- end }}
  template:
    metadata:
      labels: { app.kubernetes.io/name: {{ $name }} }
      annotations:
        checksum/config: {{ include (print .Template.BasePath "/gateway-config.yaml") . | sha256sum | quote }}
        {{- $scrape := dict "prometheus.io/scrape" (not .Values.serviceMonitor.enabled | toString) "prometheus.io/port" "15692" }}
        {{- mergeOverwrite $scrape .Values.gateway.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "amqp.pod" (list . .Values.gateway) | nindent 6 }}
      {{- if $isSingle }}
      # The embedded server needs about 12 seconds for each 1,000 queues.
      terminationGracePeriodSeconds: 300
      {{- else }}
      # preStop, the gateway's own 25 seconds, and some.
      terminationGracePeriodSeconds: 40
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: {{ $name }} }
      {{- end }}
      containers:
        - name: gateway
          image: {{ print .Values.image.repository ":" .Values.image.tag | quote }}
          {{- include "amqp.container" .Values.gateway | nindent 10 }}
          env:
            - { name: AMQP_CONFIG, value: gateway.toml }
            {{- if eq .Values.mode "cluster" }}
            - { name: NATS_URL, value: "tls://{{ $nats }}-0.{{ $nats }}:4222,tls://{{ $nats }}-1.{{ $nats }}:4222,tls://{{ $nats }}-2.{{ $nats }}:4222" }
            {{- else if eq .Values.mode "external" }}
            - { name: NATS_URL, value: {{ join "," .Values.externalNats.urls | quote }} }
            {{- end }}
            {{- range $variable, $value := .Values.gateway.env }}
            - name: {{ quote $variable }}
              {{- if kindIs "map" $value }}
              valueFrom: {{ toJson $value }}
              {{- else }}
              {{- /* Without toJson, a large number would get an exponent. */}}
              value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
              {{- end }}
            {{- end }}
          ports:
            - { name: {{ include "amqp.scheme" . }}, containerPort: {{ include "amqp.port" . }} }
            - { name: management, containerPort: {{ include "amqp.managementPort" . }} }
            - { name: ops, containerPort: 15692 }
          startupProbe:
            httpGet: { path: /healthz, port: ops }
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /healthz, port: ops }
            timeoutSeconds: 3
          readinessProbe:
            httpGet: { path: /readyz, port: ops }
            periodSeconds: 5
            timeoutSeconds: 3
          lifecycle:
            # The pod is taken out of the service meanwhile, so that no client connects to a gateway that stops.
            preStop:
              exec: { command: [sleep, "5"] }
          volumeMounts:
            - { name: config, mountPath: /etc/amqp/gateway.toml, subPath: gateway.toml }
            - { name: secrets, mountPath: /etc/amqp/secrets, readOnly: true }
            {{- if $isSingle }}
            - { name: data, mountPath: /data }
            {{- end }}
            {{- if .Values.definitions }}
            - { name: definitions, mountPath: /etc/amqp/definitions, readOnly: true }
            {{- end }}
            {{- range .Values.gateway.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - { name: config, configMap: { name: {{ $name }} } }
        {{- $keys := append (include "amqp.natsFiles" . | fromYaml | values) "definitions.json" }}
        {{- if .Values.servicebus.enabled }}{{ $keys = append $keys "servicebus-keys.json" }}{{ end }}
        {{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}{{ $keys = concat $keys (list "tls.pem" "tls.key") }}{{ end }}
        - name: secrets
          projected:
            sources:
              - secret:
                  name: {{ quote .Values.existingSecret }}
                  items:
                    {{- range uniq $keys | sortAlpha }}
                    - { key: {{ quote . }}, path: {{ quote . }} }
                    {{- end }}
              {{- with .Values.tls.existingSecret }}
              - secret:
                  name: {{ quote . }}
                  items: [{ key: tls.crt, path: tls.pem }, { key: tls.key, path: tls.key }]
              {{- end }}
        {{- if .Values.definitions }}
        - name: definitions
          projected:
            sources:
              - secret:
                  name: {{ quote .Values.existingSecret }}
                  items: [{ key: definitions.json, path: 1-secret.json }]
              - configMap:
                  name: {{ $name }}
                  items: [{ key: definitions.json, path: 2-values.json }]
        {{- end }}
        {{- range .Values.gateway.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ quote .Release.Name }}
  labels: { app.kubernetes.io/name: {{ $name }} }
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: { app.kubernetes.io/name: {{ $name }} }
  ports:
    - { name: {{ include "amqp.scheme" . }}, port: {{ include "amqp.port" . }}, targetPort: {{ include "amqp.scheme" . }} }
    - { name: management, port: {{ include "amqp.managementPort" . }}, targetPort: management }
---
# The metrics need no login, so they stay off the service that a load balancer may publish.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: { app.kubernetes.io/name: {{ $name }}, app.kubernetes.io/component: metrics }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: {{ $name }} }
  ports:
    - { name: ops, port: 15692, targetPort: ops }
{{- if not $isSingle }}
---
{{ include "amqp.disruptionBudget" $name }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: {{ $name }} }
  policyTypes: [Ingress, Egress]
  ingress:
    - from: {{- toYaml .Values.networkPolicy.clients | nindent 8 }}
      ports:
        - { port: {{ include "amqp.port" . }} }
        - { port: {{ include "amqp.managementPort" . }} }
    # Prometheus. The kubelet's probes need no rule.
    - from: {{- toYaml .Values.networkPolicy.monitoring | nindent 8 }}
      ports:
        - { port: 15692 }
  egress:
    {{- if eq .Values.mode "cluster" }}
    - to:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: {{ $nats }} }
      ports:
        - { port: 4222 }
    {{- end }}
    {{- range .Values.externalNats.urls }}
    - ports: [{ port: {{ splitList ":" . | last }} }]
    {{- end }}
    {{- range .Values.networkPolicy.extraEgress }}
    - {{ toJson . }}
    {{- end }}
    - to:
        - namespaceSelector: {}
          podSelector:
            matchLabels: { k8s-app: kube-dns }
      ports:
        - { port: 53, protocol: UDP }
        - { port: 53, protocol: TCP }
{{- end }}
