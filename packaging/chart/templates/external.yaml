{{- if .Values.external.domain }}
{{- range until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" (include "barnabas.name" $) . }}
{{- $type := include "barnabas.externalType" $ }}
{{- $dns := dict }}
{{- if eq $type "LoadBalancer" }}{{/* behind a gateway, the name must lead to the gateway */}}
{{- $dns = dict "external-dns.alpha.kubernetes.io/hostname" (print $pod "." $.Values.external.domain) }}
{{- end }}
---
apiVersion: v1
kind: Service
{{ include "barnabas.metadata" (list $ (print $pod "-external") (merge $dns $.Values.external.annotations)) }}
spec:
  type: {{ $type }}
  {{- with $.Values.external.loadBalancerClass }}
  loadBalancerClass: {{ quote . }}
  {{- end }}
  {{- with $.Values.external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  publishNotReadyAddresses: true # a broker that is catching up may already lead partitions
  selector: {statefulset.kubernetes.io/pod-name: {{ $pod }}}
  ports:
    - {name: external, port: {{ include "barnabas.advertisedPort" $ }}, targetPort: {{ include "barnabas.externalPort" $ }}}
{{- end }}
{{- end }}
