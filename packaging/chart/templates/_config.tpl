{{- /*
The value config as JSON, with every value as text, and split into "plain" and "secret".
toJson keeps exponents out of large numbers.
*/}}
{{- define "barnabas.config" -}}
{{- $plain := dict }}
{{- $secret := dict }}
{{- $secretKey := "(password|secret|token|jaas\\.config|\\.key|\\.key\\.id|connection\\.string|certificate\\.chain|certificates|user\\.info|^notify\\..*url)$" }}
{{- range $key, $value := .Values.config }}
{{- $text := ternary (toString $value) (toJson $value) (kindIs "string" $value) }}
{{- if eq $key "super.users" }}
{{- $needed := splitList ";" (include "barnabas.superUsers" $) }}
{{- $text = concat (splitList ";" $text) $needed | compact | uniq | join ";" }}
{{- end }}
{{- $isSecret := or (regexMatch $secretKey $key) (regexMatch "://[^/\\s]*@" $text) }}
{{- $_ := set (ternary $secret $plain (and $isSecret (ne $text ""))) $key $text }}
{{- end }}
{{- dict "plain" $plain "secret" $secret | toJson }}
{{- end }}

{{- /* The properties of config that are no secrets, as arguments. Kubernetes reads $$ as $. */}}
{{- define "barnabas.overrides" -}}
{{- range $key, $text := (include "barnabas.config" . | fromJson).plain }}
- {{ printf "--override=%s=%s" $key $text | replace "$" "$$" | quote }}
{{- end }}
{{- end }}

{{- /* The secrets of config as the data of a Secret. The broker reads a variable as a line of a properties file. */}}
{{- define "barnabas.configSecret" -}}
{{- range $key, $text := (include "barnabas.config" . | fromJson).secret }}
{{ quote $key }}: {{ $text | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" | b64enc | quote }}
{{- end }}
{{- end }}

{{- /* The variable that sets a property. */}}
{{- define "barnabas.variable" -}}
KAFKA_{{ upper . | replace "_" "__" | replace "-" "___" | replace "." "_" }}
{{- end }}

{{- /*
All variables of a node after KAFKA_NODE_ID, from (list $ SECRET), where SECRET has the secrets of config.
A property from a Secret replaces the chart's own variable, because a name may appear only once.
*/}}
{{- define "barnabas.nodeEnv" -}}
{{- $root := first . }}
{{- $references := dict }}
{{- range $key, $_ := (include "barnabas.config" $root | fromJson).secret }}
{{- $_ := set $references (include "barnabas.variable" $key) (dict "name" (last $) "key" $key) }}
{{- end }}
{{- range $key, $reference := $root.Values.configFrom }}
{{- $_ := set $references (include "barnabas.variable" $key) (dict "name" $reference.secret "key" $reference.key) }}
{{- end }}
{{- if not $references }}
{{- include "barnabas.env" $root }}
{{- else }}
{{- range include "barnabas.env" $root | fromYamlArray }}
{{- if not (hasKey $references .name) }}
- {{ toJson . }}
{{- end }}
{{- end }}
{{- range $variable, $reference := $references }}
- name: {{ $variable }}
  valueFrom: {secretKeyRef: {{ toJson $reference }}}
{{- end }}
{{- end }}
{{- range $root.Values.extraEnv }}
- {{ toJson . }}
{{- end }}
{{- end }}
