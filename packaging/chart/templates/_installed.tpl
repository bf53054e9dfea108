{{- /*
What Kubernetes says about the release, as JSON. "visible" is false where lookup finds nothing, as in
"helm template" and Argo CD; every namespace has that ConfigMap. "state" is the data of the installed revision's NAME-state.

Each lookup is a request, and nearly every template depends on the result, so the root context keeps it.
*/}}
{{- define "barnabas.installed" -}}
{{- if not (hasKey . "barnabasInstalled") }}
{{- $state := (lookup "v1" "ConfigMap" .Release.Namespace (print (include "barnabas.name" .) "-state")).data | default dict }}
{{- $visible := or $state (lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt") | empty | not }}
{{- $_ := set . "barnabasInstalled" (dict "visible" $visible "state" $state | toJson) }}
{{- end }}
{{- .barnabasInstalled }}
{{- end }}
