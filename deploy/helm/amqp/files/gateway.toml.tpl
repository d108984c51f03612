# A gateway. The addresses of NATS servers come from NATS_URL. Paths start at the working directory.
host = "{{ include "amqp.host" . }}"
{{- if .Values.tls.enabled }}
port = "none" # TLS only, on 5671
{{- end }}
profile = "rabbitmq"
auth = "users"
definitions = "{{ if .Values.definitions }}definitions{{ else }}secrets/definitions.json{{ end }}"
{{- if eq .Values.mode "cluster" }}
stream-replicas = 3
sync = "always" # as in nats.conf
max-replicated-queues = 1000 # for NATS servers with one core each
{{- else if eq .Values.mode "external" }}
stream-replicas = {{ .Values.externalNats.streamReplicas }}
{{- end }}
{{- if ne .Values.mode "single" }}
expected-gateways = 2 # unless a variable says otherwise
{{- end }}
max-message-size = 16777216 # as in RabbitMQ
{{- if .Values.servicebus.enabled }}
servicebus = true
servicebus-keys = "secrets/servicebus-keys.json"
servicebus-admin-port = "none"
{{- end }}
{{- if .Values.tls.enabled }}

[tls]
cert = "secrets/tls.pem"
key = "secrets/tls.key"
{{- end }}

[management]
host = "{{ include "amqp.host" . }}"
{{ if .Values.tls.enabled }}tls-{{ end }}port = {{ include "amqp.managementPort" . }}
{{- with include "amqp.natsFiles" . | fromYaml }}

[nats]
{{- range $setting, $key := . }}
{{ $setting }} = "secrets/{{ $key }}"
{{- end }}
{{- end }}
