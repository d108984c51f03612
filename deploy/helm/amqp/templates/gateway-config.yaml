apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "amqp.gateway" . }}
data:
  mode: {{ .Values.mode }}
  {{- with .Values.definitions }}
  definitions.json: {{ toJson . | toJson }}
  {{- end }}
  gateway.toml: |
    {{- tpl (.Files.Get "files/gateway.toml.tpl") . | trim | nindent 4 }}
