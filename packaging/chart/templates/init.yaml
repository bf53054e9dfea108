{{- /*
A Job creates the keys, because a template would render other ones at each sync of Argo CD, which has no lookup.
Its Secrets belong to no release, so they outlive "helm uninstall", as the volumes do.

It is a hook of upgrades too, since "helm upgrade --install" may follow an installation that failed.
*/}}
{{- if and (include "barnabas.runsInit" .) (not (lookup "v1" "Secret" .Release.Namespace (include "barnabas.securitySecret" .))) }}
{{- $name := include "barnabas.name" . }}
{{- $events := "pre-install,pre-upgrade" }}
{{- $metadata := include "barnabas.metadata" (list . (print $name "-init") (omit (include "barnabas.hook" (list $events -2) | fromYaml) "helm.sh/hook-output-log-policy")) }}
{{- /* With commonLabels, Argo CD may take the Secrets for its own. */}}
{{- $kept := dict "argocd.argoproj.io/sync-options" "Prune=false,Delete=false" "argocd.argoproj.io/compare-options" "IgnoreExtraneous" }}
{{- $secrets := omit (include "barnabas.metadata" (list . "" $kept) | fromYaml).metadata "name" -}}
apiVersion: v1
kind: ServiceAccount
{{ $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ $metadata }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-init}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-init, namespace: {{ quote .Release.Namespace }}}
---
{{ include "barnabas.check" (list . "init" $events -1) }}
          command:
            - barnabas
            - chart-hook
            - --installed=/etc/barnabas/installed
            - --create-secrets={{ $name }}
            - --mounts=/etc/barnabas/
            - --account=/var/run/secrets/kubernetes.io/serviceaccount
            - {{ print "--metadata=" (toJson $secrets) | replace "$" "$$" | quote }}
{{- end }}
