{{- $name := .Release.Name }}
{{- $replicas := int .Values.replicas -}}
{{ include "barnabas.check" (list . "check-config" "pre-install,pre-upgrade,pre-rollback" 1) }}
          command:
            - barnabas
            - check-config
            - --from-env
            - --reject-unknown
            {{- with include "barnabas.overrides" . }}{{ trim . | nindent 12 }}{{ end }}
          env:
            - {name: KAFKA_NODE_ID, value: "0"}
            {{- include "barnabas.env" . | nindent 12 }}
---
# Describes the installed revision to the next one. A rollback renders nothing, so its hook
# learns from the keys resize-to-N which brokers it would remove.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-state
data:
  voters: {{ include "barnabas.voters" . | quote }}
  protocol: {{ include "barnabas.protocol" . }}
  storage: {{ toJson .Values.storage | quote }}
  {{- if gt $replicas 1 }}
  # The argument of decommission. The image has no shell, so --version stands for "none".
  {{- range untilStep 3 33 1 }}
  resize-to-{{ . }}: {{ if lt . $replicas }}--broker={{ untilStep . $replicas 1 | join "," }}{{ else }}--version{{ end }}
  {{- end }}
{{- $servers := list }}
{{- range until 3 }}
{{- $servers = append $servers (printf "%s-%d.%s-nodes.%s.svc:9092" $name . $name $.Release.Namespace) }}
{{- end }}
{{- $connect := printf "\"--bootstrap-server=%s\", --command-config=/etc/barnabas/client/admin.properties" (join "," $servers) }}
---
{{ include "barnabas.check" (list . "drain" "pre-upgrade,pre-rollback" 2) }}
          command: [barnabas, decommission, "$(BROKERS)", --execute, {{ $connect }}]
          env:
            - name: BROKERS
              valueFrom: {configMapKeyRef: {name: {{ $name }}-state, key: resize-to-{{ $replicas }}}}
            {{- if .Values.sasl.secret }}{{ include "barnabas.password" . | nindent 12 }}{{ end }}
---
# A StatefulSet restarts its last pod even while another is down, and ignores the disruption budget.
# A rollback relies on shutdownWaitSeconds instead: it is how a broken pod gets repaired, and
# after a failed hook Helm would leave the release pending, which blocks every upgrade.
{{ include "barnabas.check" (list . "status" "pre-upgrade" 3) }}
          command: [barnabas, status, {{ $connect }}]
          {{- if .Values.sasl.secret }}
          env:
            {{- include "barnabas.password" . | nindent 12 }}
          {{- end }}
{{- if gt $replicas 3 }}
---
# A drained broker returns with its cordon, which can be lifted only while it runs.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-uncordon
  annotations:
    helm.sh/hook: post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: {{ mul 8 (sub $replicas 3) }} # counts the restarts of all containers
  template:
    metadata:
      labels: {app: {{ $name }}-uncordon}
    spec:
      restartPolicy: OnFailure
      {{- include "barnabas.pod" . | nindent 6 }}
        - {name: data, emptyDir: {}}
      containers:
        {{- range untilStep 3 $replicas 1 }}
        - name: broker-{{ . }}
          {{- include "barnabas.container" $ | nindent 10 }}
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 128Mi}}
          command: [barnabas, configs, --alter, --broker={{ . }}, --add-config=cordoned.log.dirs=, {{ $connect }}]
          {{- if $.Values.sasl.secret }}
          env:
            {{- include "barnabas.password" $ | nindent 12 }}
          {{- end }}
        {{- end }}
{{- end }}
{{- end }}
