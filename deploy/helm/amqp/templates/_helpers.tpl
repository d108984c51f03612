{{- define "amqp.gateway" }}{{ .Release.Name }}-gateway{{ end }}

{{/* The number of the protocol and the stored format that the image of this chart has. */}}
{{- define "amqp.format" }}12{{ end }}

{{- define "amqp.port" }}{{ ternary 5671 5672 .Values.tls.enabled }}{{ end }}

{{- define "amqp.scheme" }}{{ ternary "amqps" "amqp" .Values.tls.enabled }}{{ end }}

{{- define "amqp.managementPort" }}{{ ternary 15671 15672 .Values.tls.enabled }}{{ end }}

{{/* The files of the gateway's NATS login: the Secret's key for each setting. */}}
{{- define "amqp.natsFiles" }}
{{- if eq .Values.mode "cluster" }}{ ca: nats.pem, cert: login.pem, key: login.key }
{{- else }}{{ toYaml .Values.externalNats.secretKeys }}
{{- end }}
{{- end }}

{{- define "amqp.host" }}{{ ternary "::" "0.0.0.0" .Values.ipv6 }}{{ end }}

{{- define "amqp.isOpenShift" }}{{ if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}true{{ end }}{{ end }}

{{- define "amqp.serviceAccount" }}
{{- .Values.serviceAccount.name | default (ternary (include "amqp.gateway" .) "" .Values.serviceAccount.create) }}
{{- end }}

{{/* Labels and annotations. Takes root, name, and optionally labels and annotations. Selectors use only the name. */}}
{{- define "amqp.labels" -}}
{{- $own := dict "app.kubernetes.io/name" .name "app.kubernetes.io/instance" .root.Release.Name -}}
labels: {{- merge $own (.labels | default dict) .root.Values.commonLabels | toYaml | nindent 2 }}
{{- with merge dict (.annotations | default dict) .root.Values.commonAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The name and labels of an object. Takes what amqp.labels takes, and optionally the object's own name as object. */}}
{{- define "amqp.metadata" -}}
metadata:
  name: {{ .object | default .name | quote }}
  {{- include "amqp.labels" . | nindent 2 }}
{{- end }}

{{/* The fields that all pods share. Takes root, the workload's values, and optionally an account whose token is mounted. */}}
{{- define "amqp.pod" -}}
{{- with .account | default (include "amqp.serviceAccount" .root) -}}
serviceAccountName: {{ quote . }}
{{ end -}}
automountServiceAccountToken: {{ hasKey . "account" }}
# A service named amqp or nats would set variables that look like settings.
enableServiceLinks: false
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not (include "amqp.isOpenShift" .root) }}{{ $context = merge $context (dict "runAsUser" 1000 "fsGroup" 1000) }}{{ end }}
securityContext: {{- include "amqp.overridden" (list $context .values.podSecurityContext) | nindent 2 }}
{{- with .root.Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- range $field := list "priorityClassName" "nodeSelector" "tolerations" }}
{{- with get $.values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes defaults, and values that replace their fields. A null removes a field. */}}
{{- define "amqp.overridden" -}}
{{- $fields := first . }}
{{- range $name, $value := last . }}
{{- $_ := set $fields $name $value }}
{{- if kindIs "invalid" $value }}{{ $_ = unset $fields $name }}{{ end }}
{{- end }}
{{- toYaml $fields }}
{{- end }}

{{/* Takes the workload's name and values. */}}
{{- define "amqp.spread" -}}
topologySpreadConstraints:
{{- with .values.topologySpreadConstraints }}
  {{- toYaml . | nindent 2 }}
{{- else }}
  {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
  - maxSkew: 1
    topologyKey: {{ . }}
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: { app.kubernetes.io/name: {{ $.name }} }
  {{- end }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. Takes root, the workload's values, and optionally an image and resources. */}}
{{- define "amqp.container" -}}
{{- $image := .root.Values.image -}}
{{- $tag := $image.tag | default (empty $image.digest | ternary .root.Chart.AppVersion "") -}}
image: {{ .image | default (print $image.repository (empty $tag | ternary "" (print ":" $tag)) (empty $image.digest | ternary "" (print "@" $image.digest))) | quote }}
{{- with $image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
workingDir: /etc/amqp
resources: {{- .resources | default .values.resources | toYaml | nindent 2 }}
{{- $context := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
securityContext: {{- include "amqp.overridden" (list $context .values.securityContext) | nindent 2 }}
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

{{/* Takes root and the workload's name. */}}
{{- define "amqp.disruptionBudget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "amqp.metadata" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: {{ .name }} }
{{- end }}
