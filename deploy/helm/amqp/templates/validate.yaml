{{- /* Refuses missing and contradictory values with a remedy, which the schema cannot give. */}}
{{- $mode := .Values.mode }}
{{- if not (and .Values.image.repository .Values.image.tag) }}
{{- fail "set image.repository and image.tag to an image of deploy/docker/Dockerfile" }}
{{- end }}
{{- if not .Values.existingSecret }}
{{- fail "there is no default password: set existingSecret to a Secret with the files of deploy/production/create-secrets.sh" }}
{{- end }}
{{- if and (eq $mode "single") (gt (int .Values.gateway.replicas) 1) }}
{{- fail "the mode single has one pod: for more gateway.replicas, set mode to cluster or external" }}
{{- end }}
{{- if and (eq $mode "external") (not .Values.externalNats.urls) }}
{{- fail "the mode external needs externalNats.urls" }}
{{- end }}
{{- if and (ne $mode "external") (or .Values.externalNats.urls .Values.externalNats.secretKeys) }}
{{- fail "externalNats needs mode=external" }}
{{- end }}
{{- if and (ne $mode "cluster") .Values.nats.existingSecret }}
{{- fail "nats.existingSecret needs mode=cluster" }}
{{- end }}
{{- if and .Values.tls.existingSecret (not .Values.tls.enabled) }}
{{- fail "tls.existingSecret needs tls.enabled=true" }}
{{- end }}
{{- if .Values.definitions.users }}
{{- fail "definitions are stored in a ConfigMap: move the users to definitions.json in existingSecret" }}
{{- end }}
{{- range $name, $_ := .Values.gateway.env }}
{{- if regexMatch "^(NATS_URL|CLOUD_AMQP_PORT|AMQP_(CONFIG|DATA_DIR|DEFINITIONS|(TLS_|OPS_|MANAGEMENT_(TLS_)?)?(PORT|HOST)))$" $name }}
{{- fail (printf "the chart sets %s itself: remove it from gateway.env" $name) }}
{{- end }}
{{- end }}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (include "amqp.gateway" .) | dig "data" "mode" $mode }}
{{- if ne $installed $mode }}
{{- fail (printf "this release has mode=%s, and another mode would start without its messages: keep the mode, or restore a backup into a new release" $installed) }}
{{- end }}
