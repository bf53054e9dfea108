{{- define "barnabas.voters" -}}
{{ min 3 (int .Values.replicas) }}
{{- end }}

{{- define "barnabas.protocol" -}}
{{ if .Values.sasl.secret }}SASL_SSL{{ else if .Values.tls.secret }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{- /* The ports that any pod may reach. */}}
{{- define "barnabas.openPorts" -}}
kafka: 9092
metrics: 9404
{{ if .Values.external.domain }}external: 9094{{ end }}
{{ if .Values.ui.secret }}ui: 8080{{ end }}
{{ if .Values.registry.enabled }}registry: 8081{{ end }}
{{- end }}

{{- /*
A node's variables, which follow KAFKA_NODE_ID. They do not depend on the number of brokers,
so that scaling restarts no pod.
*/}}
{{- define "barnabas.env" -}}
{{- $name := .Release.Name }}
{{- $protocol := include "barnabas.protocol" . }}
{{- $listener := ternary "PLAINTEXT" "INTERNAL" (eq $protocol "PLAINTEXT") }}
{{- $voters := list }}
{{- range until (int (include "barnabas.voters" .)) }}
{{- $voters = append $voters (printf "%d@%s-voter-%d:9093" . $name .) }}
{{- end }}
{{- $listeners := printf "%s://:9092,CONTROLLER://:9093" $listener }}
{{- $subdomain := ternary "" (printf ".%s-nodes" $name) .Values.podServices }}
{{- $address := printf "%s-$(KAFKA_NODE_ID)%s.$(NAMESPACE).svc:9092" $name $subdomain }}
{{- $advertised := print $listener "://" $address }}
{{- $protocols := printf "%s:%s,CONTROLLER:%s" $listener $protocol $protocol }}
{{- with .Values.external.domain }}
{{- $listeners = print $listeners ",EXTERNAL://:9094" }}
{{- $advertised = printf "%s,EXTERNAL://%s-$(KAFKA_NODE_ID).%s:9094" $advertised $name . }}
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
{{- if .Values.sasl.secret }}
{{ include "barnabas.password" . }}
- {name: KAFKA_SUPER_USERS, value: "User:admin"}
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
{{- if .Values.registry.enabled }}
- {name: KAFKA_SCHEMA_REGISTRY_LISTEN, value: ":8081"}
{{- if not .Values.tls.secret }}
- {name: KAFKA_SCHEMA_REGISTRY_ALLOWED_HOSTS, value: "{{ $name }}-nodes.$(NAMESPACE),{{ $name }}-nodes.$(NAMESPACE).svc"}
{{- end }}
{{- end }}
{{- end }}

{{- define "barnabas.password" -}}
- name: ADMIN_PASSWORD
  valueFrom: {secretKeyRef: {name: {{ quote .Values.sasl.secret }}, key: password}}
{{- end }}

{{- /* The value config as arguments. toJson keeps exponents out of large numbers; Kubernetes reads $$ as $. */}}
{{- define "barnabas.overrides" -}}
{{- range $key, $value := .Values.config }}
{{- $text := ternary (toString $value) (toJson $value) (kindIs "string" $value) }}
- {{ printf "--override=%s=%s" $key $text | replace "$" "$$" | quote }}
{{- end }}
{{- end }}
