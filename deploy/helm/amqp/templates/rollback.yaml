{{- /*
Helm runs the hooks of the revision that it rolls back to. This one compares its own format with that of the running
release, because its gateways would refuse migrated data, and would do so only after Helm has reported success.
*/}}
{{- $name := print .Release.Name "-same-format" }}
{{- $hook := dict "helm.sh/hook" "pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" "helm.sh/hook-output-log-policy" "hook-failed" "argocd.argoproj.io/hook" "Skip" }}
apiVersion: batch/v1
kind: Job
{{ include "amqp.metadata" (dict "root" . "name" $name "annotations" $hook) }}
spec:
  backoffLimit: 0
  template:
    metadata:
      {{- include "amqp.labels" (dict "root" . "name" $name "labels" .Values.gateway.podLabels) | nindent 6 }}
    spec:
      {{- include "amqp.pod" (dict "root" . "values" .Values.gateway) | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: compare
          {{- include "amqp.container" (dict "root" . "values" .Values.gateway "resources" .Values.backup.resources) | nindent 10 }}
          env:
            - name: RUNNING
              valueFrom: { configMapKeyRef: { name: {{ include "amqp.gateway" . }}, key: format, optional: true } }
          command:
            - sh
            - -c
            - |
              [ "${RUNNING:-0}" -le {{ include "amqp.format" . }} ] && exit
              echo "Nothing was rolled back: the release has format $RUNNING, which this revision cannot open. See docs/operators/upgrading.md."
              exit 1
