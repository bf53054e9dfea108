{{- /* What the nodes and the hooks have in common. All meet the Pod Security standard "restricted". */}}
{{- define "barnabas.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
volumes:
  - {name: tmp, emptyDir: {}}
  - {name: client, configMap: {name: {{ .Release.Name }}-client, optional: true}} # the first hook runs before it exists
  {{- range $kind := list "tls" "ui" }}
  {{- with (index $.Values $kind).secret }}
  - {name: {{ $kind }}, secret: {secretName: {{ quote . }}, defaultMode: 288}} # 0440
  {{- end }}
  {{- end }}
{{- end }}

{{- define "barnabas.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: IfNotPresent
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
volumeMounts:
  - {name: data, mountPath: /var/lib/kafka/data}
  - {name: tmp, mountPath: /tmp}
  - {name: client, mountPath: /etc/barnabas/client, readOnly: true}
  {{- range $kind := list "tls" "ui" }}
  {{- if (index $.Values $kind).secret }}
  - {name: {{ $kind }}, mountPath: /etc/barnabas/{{ $kind }}, readOnly: true}
  {{- end }}
  {{- end }}
{{- end }}

{{- /*
A Job up to its container's command, from (list $ NAME EVENTS WEIGHT). Helm changes nothing unless it succeeds.
Each step is a Job of its own, because Helm does not print the output of init containers.
*/}}
{{- define "barnabas.check" -}}
{{- $root := index . 0 }}
{{- $step := index . 1 -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $root.Release.Name }}-{{ $step }}
  annotations:
    helm.sh/hook: {{ index . 2 }}
    helm.sh/hook-weight: {{ index . 3 | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: {{ eq $step "check-config" | ternary 0 2 }} # two retries outlast a stale DNS record
  template:
    metadata:
      labels: {app: {{ $root.Release.Name }}-{{ $step }}}
    spec:
      restartPolicy: Never
      {{- include "barnabas.pod" $root | nindent 6 }}
        - {name: data, emptyDir: {}}
      containers:
        - name: {{ $step }}
          {{- include "barnabas.container" $root | nindent 10 }}
          resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 512Mi}}
{{- end }}
