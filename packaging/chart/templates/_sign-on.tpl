{{- /* The variables with which the brokers accept the provider's tokens, and the UI obtains them. */}}
{{- define "barnabas.signOnEnv" -}}
{{- $v := .Values.ui.signOn }}
{{- $module := "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required" }}
{{- $ca := ternary "/etc/barnabas/sign-on-ca/ca.crt" "" (not (empty $v.caSecret)) }}
{{- with $ca }}
{{- $module = printf "%s ssl.truststore.type=\"PEM\" ssl.truststore.location=%q" $module . }}
{{- end -}}
- {name: KAFKA_LISTENER_NAME_CLIENT_SASL_ENABLED_MECHANISMS, value: "SCRAM-SHA-512,OAUTHBEARER"}
- {name: KAFKA_LISTENER_NAME_CLIENT_OAUTHBEARER_SASL_JAAS_CONFIG, value: {{ print $module ";" | quote }}}
- name: KAFKA_LISTENER_NAME_CLIENT_OAUTHBEARER_SASL_SERVER_CALLBACK_HANDLER_CLASS
  value: org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler
- {name: KAFKA_SASL_OAUTHBEARER_JWKS_ENDPOINT_URL, value: {{ quote $v.jwksUrl }}}
- {name: KAFKA_SASL_OAUTHBEARER_EXPECTED_ISSUER, value: {{ quote $v.issuer }}}
- {name: KAFKA_SASL_OAUTHBEARER_EXPECTED_AUDIENCE, value: {{ quote $v.clientId }}}
- {name: KAFKA_SASL_OAUTHBEARER_GROUPS_CLAIM_NAME, value: {{ $v.groupsClaim | default "groups" | quote }}}
- {name: KAFKA_UI_COMMAND_CONFIG, value: /etc/barnabas/client/{{ include "barnabas.uiProperties" . }}}
- {name: SIGN_ON_ISSUER, value: {{ quote $v.issuer }}}
- {name: SIGN_ON_CLIENT_ID, value: {{ quote $v.clientId }}}
- name: SIGN_ON_CLIENT_SECRET
  valueFrom: {secretKeyRef: {name: {{ quote $v.secret }}, key: client-secret}}
- {name: SIGN_ON_SCOPE, value: {{ $v.scope | default "" | quote }}}
- {name: SIGN_ON_LOGIN_PARAMETERS, value: {{ $v.loginParameters | default "" | quote }}}
- {name: SIGN_ON_CA, value: {{ quote $ca }}}
{{- end }}

{{- /*
The UI's part. Its values are variables, so that a change restarts the pods, and a pod that has not been
replaced yet keeps its own.
*/}}
{{- define "barnabas.signOnProperties" -}}
config.providers=env
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
oidc.issuer=${env:SIGN_ON_ISSUER}
oidc.client.id=${env:SIGN_ON_CLIENT_ID}
oidc.client.secret=${env:SIGN_ON_CLIENT_SECRET}
oidc.scope=${env:SIGN_ON_SCOPE}
oidc.login.parameters=${env:SIGN_ON_LOGIN_PARAMETERS}
oidc.ssl.truststore.type=PEM
oidc.ssl.truststore.location=${env:SIGN_ON_CA}
{{- end }}
