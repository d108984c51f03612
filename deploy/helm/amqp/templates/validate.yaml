{{- /* Refuses missing and contradictory values with a remedy, which the schema cannot give. */}}
{{- $mode := .Values.mode }}
{{- if not .Values.backup }}
{{- fail "--reuse-values leaves out the defaults of new values: use --reset-then-reuse-values, or pass your values again" }}
{{- end }}
{{- if not .Values.image.repository }}
{{- fail "set image.repository to an image of deploy/docker/Dockerfile, tagged with the chart's version" }}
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
{{- if and (eq $mode "external") (not (or .Values.gateway.env.AMQP_SYNC .Values.gateway.envFrom)) }}
{{- fail "the mode external needs gateway.env.AMQP_SYNC: always if the NATS servers have sync_interval: always, or interval to accept that a power cut loses confirmed messages" }}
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
{{- if and (or .Values.backup.enabled .Values.backup.restore) (not .Values.backup.existingClaim) }}
{{- fail "backups need a volume: set backup.existingClaim to a PersistentVolumeClaim" }}
{{- end }}
{{- if and .Values.serviceAccount.annotations (not .Values.serviceAccount.create) }}
{{- fail "serviceAccount.annotations needs serviceAccount.create=true" }}
{{- end }}
{{- if and .Values.service.nodePorts.management (not .Values.service.management) }}
{{- fail "service.nodePorts.management needs service.management=true" }}
{{- end }}
{{- range $name, $_ := .Values.gateway.env }}
{{- if regexMatch "^(NATS_URL|CLOUD_AMQP_PORT|AMQP_(CONFIG|DATA_DIR|DEFINITIONS|(TLS_|OPS_|MANAGEMENT_(TLS_)?)?(PORT|HOST)))$" $name }}
{{- fail (printf "the chart sets %s itself: remove it from gateway.env; for IPv6, set ipv6=true" $name) }}
{{- end }}
{{- end }}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (include "amqp.gateway" .) | dig "data" "mode" $mode }}
{{- if ne $installed $mode }}
{{- fail (printf "this release has mode=%s, and another mode would start without its messages: keep the mode, or uninstall the release and restore a backup" $installed) }}
{{- end }}
