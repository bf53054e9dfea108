{{- /* The rules that values.schema.json cannot express with a useful message. */}}
{{- $v := .Values }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" .Release.Name) }}
{{- fail (printf "release name %q: it becomes a host name, so use a letter and at most 39 more letters, digits or hyphens" .Release.Name) }}
{{- end }}
{{- if eq (int $v.replicas) 2 }}
{{- fail "replicas: two nodes survive no failure; use 1, or at least 3" }}
{{- end }}
{{- if and $v.sasl.secret (not $v.tls.secret) }}
{{- fail "sasl.secret: set tls.secret too, or passwords would be sent unencrypted" }}
{{- end }}
{{- if and $v.external.domain (not $v.sasl.secret) (not $v.external.allowUnauthenticated) }}
{{- fail "external.domain: anyone could connect; set sasl.secret, or external.allowUnauthenticated=true" }}
{{- end }}
{{- if and $v.registry.enabled (not $v.sasl.secret) (not $v.registry.allowUnauthenticated) }}
{{- fail "registry.enabled: any pod could change schemas; set sasl.secret, or registry.allowUnauthenticated=true" }}
{{- end }}
{{- if and $v.backup.bucket (not $v.backup.secret) }}
{{- fail "backup.secret: a backup is encrypted, so name a Secret with the key encryption-secret" }}
{{- end }}
{{- if and (not $v.backup.bucket) (compact (values $v.backup)) }}
{{- fail "backup.bucket: it is empty, so the other backup values would have no effect" }}
{{- end }}
{{- if and $v.rackLabel (hasKey $v.config "broker.rack") }}
{{- fail "rackLabel: config.broker.rack would override it; set only one" }}
{{- end }}

{{- $owned := list "(node|broker)\\.id" "process\\.roles" "(advertised\\.)?listeners" "zookeeper\\.connect"
  "controller\\.(quorum\\.(voters|bootstrap\\.servers)|listener\\.names)" "listener\\.security\\.protocol\\.map"
  "inter\\.broker\\.listener\\.name" "security\\.inter\\.broker\\.protocol" "log\\.dirs?" "(keeper|metadata\\.log)\\.dir"
  "(http|ui|keeper|schema\\.registry)\\.listen" "inter\\.broker\\.ip\\.address" "controlled\\.shutdown\\.wait\\.ms" }}
{{- range $key, $value := $v.config }}
{{- if regexMatch (printf "^(%s)$" (join "|" $owned)) $key }}
{{- fail (printf "config.%s: the chart manages this property" $key) }}
{{- end }}
{{- if and (hasSuffix ".replication.factor" $key) (gt (int $value) (int $v.replicas)) }}
{{- fail (printf "config.%s: %v is more than replicas (%v)" $key $value $v.replicas) }}
{{- end }}
{{- end }}
{{- $single := eq (int $v.replicas) 1 }}
{{- $factor := int (get $v.config "default.replication.factor" | default (ternary 1 3 $single)) }}
{{- $minISR := int (get $v.config "min.insync.replicas" | default (ternary 1 2 $single)) }}
{{- if gt $minISR (ternary 1 (int (sub $factor 1)) $single) }}
{{- fail (printf "config.min.insync.replicas (%d) is too high for config.default.replication.factor (%d): writes would stop while a pod restarts" $minISR $factor) }}
{{- end }}

{{- /* A pod would wait for its Secret until Helm times out. Every namespace has this ConfigMap. */}}
{{- if lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt" }}
{{- $credentials := ternary (list) (list "access-key-id" "secret-access-key") $v.backup.instanceProfile }}
{{- $keys := dict "tls" (list "tls-combined.pem" "ca.crt") "sasl" (list "password")
  "backup" (append $credentials "encryption-secret")
  "ui" (compact (list "token" (and $v.tls.secret "client.properties"))) }}
{{- range $kind, $required := $keys }}
{{- with $secret := (index $v $kind).secret }}
{{- $data := (lookup "v1" "Secret" $.Release.Namespace $secret).data | default dict }}
{{- range $required }}
{{- if not (hasKey $data .) }}
{{- fail (printf "%s.secret: namespace %s has no Secret %s with the key %s" $kind $.Release.Namespace $secret .) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Changes that a rolling update cannot make. lookup finds nothing in "helm template". */}}
{{- with (lookup "v1" "ConfigMap" .Release.Namespace (print .Release.Name "-state")).data }}
{{- if ne .voters (include "barnabas.voters" $) }}
{{- fail (printf "replicas: %v would change the number of voters, which is %s; install another release instead" $v.replicas .voters) }}
{{- end }}
{{- if ne .protocol (include "barnabas.protocol" $) }}
{{- fail (printf "tls.secret, sasl.secret: the nodes use %s, and a restarted one could not reach the others" .protocol) }}
{{- end }}
{{- if ne .storage (toJson $v.storage) }}
{{- fail (printf "storage: Kubernetes cannot change it from %s; resize the PersistentVolumeClaims instead" .storage) }}
{{- end }}
{{- end }}

{{- /* Volumes outlive "helm uninstall". One of three voters would wait for the others forever. */}}
{{- $second := printf "data-%s-1" .Release.Name }}
{{- if and .Release.IsInstall $single (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $second) }}
{{- fail (printf "replicas: the PersistentVolumeClaim %s remains from a cluster of three voters; use its replicas, or another release name" $second) }}
{{- end }}
