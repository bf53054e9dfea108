{{- if .Values.podServices }}
{{- range until (int .Values.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-{{ . }}
spec:
  publishNotReadyAddresses: true # a broker that is catching up may already lead partitions
  selector: {statefulset.kubernetes.io/pod-name: {{ $.Release.Name }}-{{ . }}}
  ports: [{name: kafka, port: 9092}]
{{- end }}
{{- end }}
