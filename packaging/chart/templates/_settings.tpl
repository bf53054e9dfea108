{{- define "barnabas.voters" -}}
{{ min 3 (int .Values.replicas) }}
{{- end }}

{{- /* The protocol of clients. */}}
{{- define "barnabas.protocol" -}}
{{ if or .Values.sasl.secret (include "barnabas.secure" .) }}SASL_SSL{{ else if .Values.tls.secret }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{- /* What no rolling update can change. The ConfigMap NAME-state has it, for the next revision to compare. */}}
{{- define "barnabas.fixed" -}}
voters: {{ include "barnabas.voters" . | quote }}
protocol: {{ with include "barnabas.secure" . }}certificates from {{ . }}{{ else }}{{ include "barnabas.protocol" . }}{{ end }}
storage: {{ toJson .Values.storage | quote }}
{{- end }}

{{- /* In a secure cluster 9094 is the nodes' own port, as with barnabas init. Outside clients see advertisedPort. */}}
{{- define "barnabas.externalPort" -}}
{{ if include "barnabas.secure" . }}9095{{ else }}9094{{ end }}
{{- end }}

{{- define "barnabas.advertisedPort" -}}
{{ .Values.external.port | default 9094 | int }}
{{- end }}

{{- define "barnabas.externalType" -}}
{{ .Values.external.type | default "LoadBalancer" }}
{{- end }}

{{- /* The ports that other pods than the nodes may reach. */}}
{{- define "barnabas.openPorts" -}}
kafka: 9092
metrics: 9404
{{ if include "barnabas.secure" . }}internal: 9094{{ end }}
{{ if .Values.external.domain }}external: {{ include "barnabas.externalPort" . }}{{ end }}
{{ if or .Values.ui.secret .Values.ui.login }}ui: 8080{{ end }}
{{ if or (.Values.rest).secret (.Values.rest).login }}rest: 8082{{ end }}
{{ if .Values.registry.enabled }}registry: 8081{{ end }}
{{- end }}

{{- /*
A node's variables, which follow KAFKA_NODE_ID. They do not depend on the number of brokers,
so that scaling restarts no pod.
*/}}
{{- define "barnabas.env" -}}
{{- $name := include "barnabas.name" . }}
{{- $secure := include "barnabas.secure" . }}
{{- $protocol := include "barnabas.protocol" . }}
{{- $listener := ternary "PLAINTEXT" "INTERNAL" (eq $protocol "PLAINTEXT") }}
{{- $voters := list }}
{{- range until (int (include "barnabas.voters" .)) }}
{{- $host := ternary (printf "%s-voter-%d" $name .) (include "barnabas.host" (list $ . "$(NAMESPACE)")) (empty $secure) }}
{{- $voters = append $voters (printf "%d@%s:9093" . $host) }}
{{- end }}
{{- $host := include "barnabas.host" (list . "$(KAFKA_NODE_ID)" "$(NAMESPACE)") }}
{{- $address := print $host ":9092" }}
{{- $listeners := printf "%s://:9092,CONTROLLER://:9093" $listener }}
{{- $advertised := print $listener "://" $address }}
{{- $protocols := printf "%s:%s,CONTROLLER:%s" $listener $protocol $protocol }}
{{- if $secure }}
{{- $listeners = "CLIENT://:9092,CONTROLLER://:9093,INTERNAL://:9094" }}
{{- $advertised = printf "CLIENT://%s,INTERNAL://%s:9094" $address $host }}
{{- $protocols = "CLIENT:SASL_SSL,CONTROLLER:SSL,INTERNAL:SSL" }}
{{- end }}
{{- with .Values.external.domain }}
{{- $listeners = print $listeners ",EXTERNAL://:" (include "barnabas.externalPort" $) }}
{{- $advertised = printf "%s,EXTERNAL://%s-$(KAFKA_NODE_ID).%s:%s" $advertised $name . (include "barnabas.advertisedPort" $) }}
{{- $protocols = print $protocols ",EXTERNAL:" $protocol }}
{{- end -}}
- name: NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
- {name: KAFKA_PROCESS_ROLES, value: "broker,controller"}
- {name: KAFKA_CONTROLLER_QUORUM_VOTERS, value: {{ join "," $voters | quote }}}
- {name: KAFKA_CONTROLLER_LISTENER_NAMES, value: CONTROLLER}
- {name: KAFKA_LISTENERS, value: {{ quote $listeners }}}
- {name: KAFKA_ADVERTISED_LISTENERS, value: {{ quote $advertised }}}
- {name: KAFKA_LISTENER_SECURITY_PROTOCOL_MAP, value: {{ quote $protocols }}}
- {name: KAFKA_INTER_BROKER_LISTENER_NAME, value: {{ $listener }}}
- {name: KAFKA_LOG_DIRS, value: /var/lib/kafka/data/logs} # the volume's root may have lost+found
- {name: KAFKA_HTTP_LISTEN, value: ":9404"}
{{- if gt (len $voters) 1 }}
- {name: KAFKA_DEFAULT_REPLICATION_FACTOR, value: "3"}
- {name: KAFKA_MIN_INSYNC_REPLICAS, value: "2"}
- {name: KAFKA_BALANCE_AUTO_ENABLE, value: "true"}
- {name: KAFKA_CONTROLLED_SHUTDOWN_WAIT_MS, value: "{{ mul .Values.shutdownWaitSeconds 1000 }}"}
- name: KAFKA_INTER_BROKER_IP_ADDRESS
  valueFrom: {fieldRef: {fieldPath: status.podIP}}
{{- end }}
{{- with .Values.rackLabel }}
- name: KAFKA_BROKER_RACK
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ . }}']"}}
{{- end }}
{{- if .Values.tls.secret }}
- {name: KAFKA_CERTIFICATE_RELOAD_INTERVAL_MS, value: "10000"}
- {name: KAFKA_SSL_KEYSTORE_TYPE, value: PEM}
- {name: KAFKA_SSL_KEYSTORE_LOCATION, value: /etc/barnabas/tls/tls-combined.pem}
- {name: KAFKA_SSL_TRUSTSTORE_TYPE, value: PEM}
- {name: KAFKA_SSL_TRUSTSTORE_LOCATION, value: /etc/barnabas/tls/ca.crt}
{{- end }}
{{- if .Values.external.tlsSecret }}
- {name: KAFKA_LISTENER_NAME_EXTERNAL_SSL_KEYSTORE_LOCATION, value: /etc/barnabas/external-tls/tls-combined.pem}
- {name: KAFKA_LISTENER_NAME_EXTERNAL_SSL_ALLOW_DN_CHANGES, value: "true"}
- {name: KAFKA_LISTENER_NAME_EXTERNAL_SSL_ALLOW_SAN_CHANGES, value: "true"}
{{- end }}
{{- if $secure }}
{{ include "barnabas.secureEnv" . }}
{{- else if .Values.sasl.secret }}
{{ include "barnabas.password" . }}
- {name: KAFKA_SUPER_USERS, value: {{ include "barnabas.superUsers" . | quote }}}
- {name: KAFKA_SASL_ENABLED_MECHANISMS, value: "PLAIN,SCRAM-SHA-512"}
- {name: KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL, value: PLAIN}
- {name: KAFKA_SASL_MECHANISM_CONTROLLER_PROTOCOL, value: PLAIN}
- {name: KAFKA_LISTENER_NAME_CONTROLLER_SASL_ENABLED_MECHANISMS, value: PLAIN}
{{- range compact (list "INTERNAL" "CONTROLLER" (and .Values.external.domain "EXTERNAL")) }}
- name: KAFKA_LISTENER_NAME_{{ . }}_PLAIN_SASL_JAAS_CONFIG
  value: >-
    org.apache.kafka.common.security.plain.PlainLoginModule required
    username="admin" password="$(ADMIN_PASSWORD)" user_admin="$(ADMIN_PASSWORD)";
{{- end }}
{{- end }}
{{- if .Values.ui.secret }}
- {name: KAFKA_UI_LISTEN, value: ":8080"}
{{- if .Values.external.domain }}
- {name: KAFKA_UI_BOOTSTRAP_SERVERS, value: {{ quote $address }}} # it would choose the outside listener
{{- end }}
- {name: KAFKA_UI_TOKEN_FILE, value: /etc/barnabas/ui/token}
- {name: KAFKA_UI_ALLOWED_HOSTS, value: "{{ $name }}-nodes,{{ $name }}-nodes.$(NAMESPACE).svc"}
{{- if .Values.tls.secret }}
- {name: KAFKA_UI_COMMAND_CONFIG, value: /etc/barnabas/ui/client.properties}
- {name: KAFKA_UI_TLS_CERT_FILE, value: /etc/barnabas/tls/tls-combined.pem}
- {name: KAFKA_UI_TLS_KEY_FILE, value: /etc/barnabas/tls/tls-combined.pem}
{{- end }}
{{- end }}
{{- if .Values.ui.login }}
{{- $certificate := (include "barnabas.certificates" (list . "$(KAFKA_NODE_ID)") | fromYaml).server }}
- {name: KAFKA_UI_LISTEN, value: ":8080"}
- {name: KAFKA_UI_LOGIN, value: "true"}
- {name: KAFKA_UI_ALLOW_WRITES, value: "true"} # a person's ACLs decide
- {name: KAFKA_UI_BOOTSTRAP_SERVERS, value: {{ quote $address }}}
- {name: KAFKA_UI_ALLOWED_HOSTS, value: "{{ $host }},{{ $name }}-nodes,{{ $name }}-nodes.$(NAMESPACE).svc"}
{{- if (.Values.ui.signOn).issuer }}
{{ include "barnabas.signOnEnv" . }}
{{- else }}
- {name: KAFKA_UI_COMMAND_CONFIG, value: /etc/barnabas/client/{{ include "barnabas.uiProperties" . }}}
{{- end }}
{{- if include "barnabas.hasConnectSecrets" . }}
{{ include "barnabas.connectEnv" . }}
{{- end }}
- {name: KAFKA_UI_TLS_CERT_FILE, value: {{ quote $certificate }}}
- {name: KAFKA_UI_TLS_KEY_FILE, value: {{ quote $certificate }}}
{{- end }}
{{- with (.Values.ui.connect).urls }}
- {name: KAFKA_UI_CONNECT_URLS, value: {{ join "," . | quote }}}
{{- end }}
{{- if or (.Values.rest).secret (.Values.rest).login }}
- {name: KAFKA_REST_LISTEN, value: ":8082"}
- {name: KAFKA_REST_BOOTSTRAP_SERVERS, value: {{ quote $address }}} # it could choose the outside listener
{{- if .Values.rest.login }}
- {name: KAFKA_REST_LOGIN, value: "true"}
- {name: KAFKA_REST_COMMAND_CONFIG, value: /etc/barnabas/client/ui.properties} # has no credentials
- {name: KAFKA_REST_TLS_CERT_FILE, value: {{ (include "barnabas.certificates" (list . "$(KAFKA_NODE_ID)") | fromYaml).server | quote }}}
{{- else }}
- {name: KAFKA_REST_TOKEN_FILE, value: /etc/barnabas/rest/token}
- {name: KAFKA_REST_COMMAND_CONFIG, value: /etc/barnabas/rest/client.properties}
- {name: KAFKA_REST_TLS_CERT_FILE, value: /etc/barnabas/tls/tls-combined.pem}
{{- end }}
{{- end }}
{{- if .Values.backup.bucket }}
{{- with .Values.backup }}
{{- $settings := dict "STORAGE_S3_BUCKET_NAME" .bucket "STORAGE_S3_REGION" .region "STORAGE_S3_ENDPOINT_URL" .endpoint
  "STORAGE_S3_PATH_STYLE_ACCESS_ENABLED" .pathStyle "KEY_PREFIX" .prefix }}
{{- $secrets := dict "ENCRYPTION_SECRET" "encryption-secret" }}
{{- if .instanceProfile }}
{{- $_ := set $settings "STORAGE_AWS_CREDENTIALS_PROVIDER_CLASS" "InstanceProfileCredentialsProvider" }}
{{- else }}
{{- $_ := set $secrets "STORAGE_AWS_ACCESS_KEY_ID" "access-key-id" }}
{{- $_ := set $secrets "STORAGE_AWS_SECRET_ACCESS_KEY" "secret-access-key" }}
{{- end }}
{{- range $variable, $value := $settings }}
{{- if $value }}
- {name: KAFKA_BACKUP_{{ $variable }}, value: {{ quote $value }}}
{{- end }}
{{- end }}
{{- range $variable, $key := $secrets }}
- name: KAFKA_BACKUP_{{ $variable }}
  valueFrom: {secretKeyRef: {name: {{ quote $.Values.backup.secret }}, key: {{ $key }}}}
{{- end }}
{{- end }}
{{- end }}
{{- with (.Values.notify).secret }}
- name: KAFKA_NOTIFY_URL
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: url}}
- {name: KAFKA_NOTIFY_NAME, value: {{ $.Values.notify.name | default (print "$(NAMESPACE)/" $name) | quote }}}
{{- end }}
{{- with (.Values.notify).heartbeatSecret }}
- name: KAFKA_NOTIFY_HEARTBEAT_URL
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: url}}
{{- end }}
{{- if .Values.registry.validation }}
- {name: KAFKA_SCHEMA_VALIDATION_ENABLE, value: "true"}
{{- end }}
{{- if .Values.registry.enabled }}
- {name: KAFKA_SCHEMA_REGISTRY_LISTEN, value: ":8081"}
{{- if and .Values.external.tlsSecret (not $secure) }}
- {name: KAFKA_SCHEMA_REGISTRY_SECURITY_LISTENER, value: INTERNAL} # it would take the outside certificate
{{- end }}
{{- if eq $protocol "PLAINTEXT" }}
- {name: KAFKA_SCHEMA_REGISTRY_ALLOWED_HOSTS, value: "{{ $name }}-nodes.$(NAMESPACE),{{ $name }}-nodes.$(NAMESPACE).svc"}
{{- end }}
{{- end }}
{{- end }}
