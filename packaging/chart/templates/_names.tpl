{{- /*
"helm upgrade --reuse-values" replaces this chart's defaults with those of the installed one. So every
value that an installed release lacks may be missing, and is read as (.Values.parent).child.
*/}}

{{- /* The name of the StatefulSet, and the beginning of all other names. */}}
{{- define "barnabas.name" -}}
{{- if .Values.fullnameOverride }}{{ .Values.fullnameOverride }}
{{- else if and .Values.nameOverride (not (contains .Values.nameOverride .Release.Name)) }}{{ .Release.Name }}-{{ .Values.nameOverride }}
{{- else }}{{ .Release.Name }}
{{- end }}
{{- end }}

{{- /* An object's metadata, from (list $ NAME) and then optionally its annotations and labels. */}}
{{- define "barnabas.metadata" -}}
{{- $values := (first .).Values }}
{{- $own := concat (rest (rest .)) (list dict dict) -}}
metadata:
  name: {{ index . 1 | quote }}
  {{- with merge dict (index $own 1 | default dict) ($values.commonLabels | default dict) }}
  labels: {{ toJson . }}
  {{- end }}
  {{- with merge dict (index $own 0 | default dict) ($values.commonAnnotations | default dict) }}
  annotations: {{ toJson . }}
  {{- end }}
{{- end }}

{{- /* A pod's metadata, from (list $ APP LABELS ANNOTATIONS). Selectors use only the label app. */}}
{{- define "barnabas.podMetadata" -}}
metadata:
  labels: {{ merge (dict "app" (index . 1)) (index . 2 | default dict) ((first .).Values.commonLabels | default dict) | toJson }}
  {{- with index . 3 }}
  annotations: {{ toJson . }}
  {{- end }}
{{- end }}

{{- /* A pod's host name, from (list $ INDEX NAMESPACE). */}}
{{- define "barnabas.host" -}}
{{- $name := include "barnabas.name" (first .) -}}
{{ $name }}-{{ index . 1 }}{{ if not (include "barnabas.podServices" (first .)) }}.{{ $name }}-nodes{{ end }}.{{ index . 2 }}.svc
{{- end }}

{{- /* The voters' addresses on a port, from (list $ PORT). A hook may run before podServices takes effect. */}}
{{- define "barnabas.servers" -}}
{{- $root := first . }}
{{- $name := include "barnabas.name" $root }}
{{- $subdomain := ternary (printf ".%s-nodes" $name) "" (empty (include "barnabas.secure" $root)) }}
{{- $port := last . }}
{{- range until (int (include "barnabas.voters" $root)) }}
{{- if . }},{{ end }}{{ $name }}-{{ . }}{{ $subdomain }}.{{ $root.Release.Namespace }}.svc:{{ $port }}
{{- end }}
{{- end }}

{{- /* A certificate of barnabas init has one name, so a secure pod has one Service for all its ports. */}}
{{- define "barnabas.podServices" -}}
{{ if or .Values.podServices (include "barnabas.secure" .) }}true{{ end }}
{{- end }}

{{- define "barnabas.serviceAccount" -}}
{{- with .Values.serviceAccount }}
{{- if .create }}{{ .name | default (include "barnabas.name" $) }}{{ else }}{{ .name }}{{ end }}
{{- end }}
{{- end }}
