apiVersion: v1
kind: ConfigMap
{{ include "amqp.metadata" (dict "root" . "name" (include "amqp.gateway" .)) }}
data:
  mode: {{ .Values.mode }}
  format: {{ include "amqp.format" . | quote }}
  gateway.toml: |
    {{- tpl (.Files.Get "files/gateway.toml.tpl") . | trim | nindent 4 }}
