{{- define "amqp.gateway" }}{{ .Release.Name }}-gateway{{ end }}

{{- define "amqp.port" }}{{ ternary 5671 5672 .Values.tls.enabled }}{{ end }}

{{- define "amqp.scheme" }}{{ ternary "amqps" "amqp" .Values.tls.enabled }}{{ end }}

{{- define "amqp.managementPort" }}{{ ternary 15671 15672 .Values.tls.enabled }}{{ end }}

{{/* The files of the gateway's NATS login: the Secret's key for each setting. */}}
{{- define "amqp.natsFiles" }}
{{- if eq .Values.mode "cluster" }}{ ca: nats.pem, cert: login.pem, key: login.key }
{{- else }}{{ toYaml .Values.externalNats.secretKeys }}
{{- end }}
{{- end }}

{{/* The fields that all pods share. Takes the root context and the workload's values. */}}
{{- define "amqp.pod" -}}
automountServiceAccountToken: false
# A service named amqp or nats would set variables that look like settings.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- with (first .).Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with (last .).nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with (last .).tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. Takes the workload's values. */}}
{{- define "amqp.container" -}}
workingDir: /etc/amqp
resources: {{- toYaml .resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{- define "amqp.volumeClaim" -}}
volumeClaimTemplates:
  - metadata: { name: data }
    spec:
      accessModes: [ReadWriteOnce]
      {{- with .Values.persistence.storageClass }}
      storageClassName: {{ quote . }}
      {{- end }}
      resources:
        requests: { storage: {{ .Values.persistence.size }} }
{{- end }}

{{/* Takes the workload's name. */}}
{{- define "amqp.disruptionBudget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: {{ . }} }
{{- end }}
