{{- /* Whether the UI has a password or a CA for Kafka Connect, and so needs a file of properties for them. */}}
{{- define "barnabas.hasConnectSecrets" -}}
{{ if or (.Values.ui.connect).secret (.Values.ui.connect).caSecret }}true{{ end }}
{{- end }}

{{- /* The UI's properties under ui.login. Each feature has its own file, so a pod that has not been replaced yet keeps one that fits its variables. */}}
{{- define "barnabas.uiProperties" -}}
ui{{ if (.Values.ui.signOn).issuer }}-sign-on{{ end }}{{ if include "barnabas.hasConnectSecrets" . }}-connect{{ end }}.properties
{{- end }}

{{- define "barnabas.connectEnv" -}}
{{- $v := .Values.ui.connect -}}
- name: CONNECT_USER_INFO
{{- if $v.secret }}
  valueFrom: {secretKeyRef: {name: {{ quote $v.secret }}, key: user-info}}
{{- else }}
  value: ""
{{- end }}
- {name: CONNECT_CA, value: {{ ternary "/etc/barnabas/connect-ca/ca.crt" "" (not (empty $v.caSecret)) | quote }}}
{{- end }}

{{- define "barnabas.connectProperties" -}}
{{- if (.Values.ui.signOn).issuer -}}
{{ include "barnabas.signOnProperties" . }}
{{- else -}}
config.providers=env
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
{{- end }}
connect.basic.auth.user.info=${env:CONNECT_USER_INFO}
connect.ssl.truststore.type=PEM
connect.ssl.truststore.location=${env:CONNECT_CA}
{{- end }}
