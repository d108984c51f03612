{{- $name := include "amqp.gateway" . }}
{{- $service := .Values.service }}
{{- $scheme := include "amqp.scheme" . }}
apiVersion: v1
kind: Service
{{ include "amqp.metadata" (dict "root" . "name" $name "object" .Release.Name "labels" $service.labels "annotations" $service.annotations) }}
spec:
  type: {{ $service.type }}
  {{- if .Values.ipv6 }}
  ipFamilyPolicy: PreferDualStack
  {{- end }}
  {{- range $field := list "loadBalancerClass" "loadBalancerSourceRanges" "externalTrafficPolicy" "sessionAffinity" }}
  {{- with get $service $field }}
  {{ $field }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  selector: { app.kubernetes.io/name: {{ $name }} }
  ports:
    - { name: {{ $scheme }}, port: {{ include "amqp.port" . }}, targetPort: {{ $scheme }}{{ with $service.nodePorts.amqp }}, nodePort: {{ . }}{{ end }} }
    {{- if $service.management }}
    - { name: management, port: {{ include "amqp.managementPort" . }}, targetPort: management{{ with $service.nodePorts.management }}, nodePort: {{ . }}{{ end }} }
    {{- end }}
---
# While NATS is down no gateway is ready, and the page must still say why.
apiVersion: v1
kind: Service
{{ include "amqp.metadata" (dict "root" . "name" $name "object" (print .Release.Name "-management")) }}
spec:
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: {{ $name }} }
  ports:
    - { name: management, port: {{ include "amqp.managementPort" . }}, targetPort: management }
---
# The metrics need no login, so they stay off the service that a load balancer may publish.
apiVersion: v1
kind: Service
{{ include "amqp.metadata" (dict "root" . "name" $name "labels" (dict "app.kubernetes.io/component" "metrics")) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: {{ $name }} }
  ports:
    - { name: ops, port: 15692, targetPort: ops }
