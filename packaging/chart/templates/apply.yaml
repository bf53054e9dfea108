{{- /*
This Job is no hook: with --wait, Helm would run a hook only after the applications are ready, and they may
wait for their topics. A Job cannot be changed, so its name has a hash of all that goes into it.

Without pruning, Argo CD still has the finished Job of values that were reverted. The ConfigMap makes
the application out of sync then, and the Job's annotation makes a sync run it again.
*/}}
{{- with $files := include "barnabas.applyFiles" . | fromJson }}
{{- $input := list $files (include "barnabas.applyJob" (list $ "")) $.Values.apply.revision }}
{{- $name := printf "%s-apply-%s" (include "barnabas.name" $) (toJson $input | sha256sum | trunc 10) -}}
apiVersion: v1
kind: Secret # the files may have passwords
{{ include "barnabas.metadata" (list $ $name) }}
data:
  {{- range $file, $text := $files }}
  {{ quote $file }}: {{ b64enc $text | quote }}
  {{- end }}
---
apiVersion: v1
kind: ConfigMap
{{ include "barnabas.metadata" (list $ (printf "%s-apply" (include "barnabas.name" $))) }}
data:
  job: {{ quote $name }}
---
apiVersion: batch/v1
kind: Job
{{ include "barnabas.metadata" (list $ $name (dict "argocd.argoproj.io/sync-options" "Force=true,Replace=true")) }}
spec:
  {{- include "barnabas.applyJob" (list $ $name) | nindent 2 }}
{{- end }}
