{{- $name := include "barnabas.name" . }}
{{- $secure := include "barnabas.secure" . }}
{{- $open := include "barnabas.openPorts" . | fromYaml }}
{{- $restrictsMetrics := not (empty (include "barnabas.restrictsMetrics" .)) }}
{{- $ports := merge (dict "controller" 9093) $open -}}
apiVersion: v1
kind: Service
{{ include "barnabas.metadata" (list . (print $name "-nodes") (.Values.service).annotations) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # no node is ready before the voters have found each other
  selector: {app: {{ quote $name }}}
  ports:
    {{- range $port, $number := $ports }}
    - {name: {{ $port }}, port: {{ $number }}}
    {{- end }}
{{- if not $secure }}
{{- range until (int (include "barnabas.voters" .)) }}
---
# Unlike a pod's address, this one survives a restart, so no DNS cache delays the quorum.
apiVersion: v1
kind: Service
{{ include "barnabas.metadata" (list $ (print $name "-voter-" .)) }}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: {{ $name }}-{{ . }}}
  ports: [{name: controller, port: 9093}]
{{- end }}
{{- end }}
---
# The controller listener gives full access to the metadata, so only the nodes may reach it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "barnabas.metadata" (list . $name) }}
spec:
  podSelector:
    matchLabels: {app: {{ quote $name }}}
  ingress:
    - ports:
        {{- range ternary (omit $open "metrics") $open $restrictsMetrics }}
        - port: {{ . }}
        {{- end }}
    {{- if $restrictsMetrics }}
    - ports: [{port: {{ $open.metrics }}}] # the metrics name topics and groups. A kubelet's probes pass every policy
      from: {{ prepend (.Values.monitoring.from | default list) (dict "podSelector" dict) | toJson }}
    {{- end }}
    - ports: [{port: 9093}]
      from:
        - podSelector:
            matchLabels: {app: {{ quote $name }}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "barnabas.metadata" (list . $name) }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: {{ quote $name }}}
---
# For the --command-config of commands that run in a pod.
apiVersion: v1
kind: ConfigMap
{{ include "barnabas.metadata" (list . (print $name "-client")) }}
data:
  {{- if $secure }}
  {{- include "barnabas.secureClients" . | nindent 2 }}
  {{- else }}
  admin.properties: |
    security.protocol={{ include "barnabas.protocol" . }}
    {{- if .Values.tls.secret }}
    ssl.truststore.type=PEM
    ssl.truststore.location=/etc/barnabas/tls/ca.crt
    {{- /* Sent only if the listener asks for it, which config, configFrom, extraEnv or a dynamic config may cause. */}}
    ssl.keystore.type=PEM
    ssl.keystore.location=/etc/barnabas/tls/tls-combined.pem
    {{- end }}
    {{- if .Values.sasl.secret }}
    config.providers=env
    config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
    sasl.mechanism=PLAIN
    sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
      username="admin" password="${env:ADMIN_PASSWORD}";
    {{- end }}
  {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "barnabas.metadata" (list . $name) }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
  {{- if eq (int .Values.replicas) 1 }}
  podManagementPolicy: OrderedReady # immutable, so Kubernetes too rejects a change of the voters
  {{- else }}
  podManagementPolicy: Parallel # a new quorum needs all its voters
  {{- end }}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {app: {{ quote $name }}}
  template:
    {{- $annotations := deepCopy (.Values.podAnnotations | default dict) }}
    {{- with include "barnabas.configSecret" . }}{{/* A container reads its variables only when it starts. */}}
    {{- $_ := set $annotations "checksum/config-secret" (sha256sum .) }}
    {{- end }}
    {{- include "barnabas.podMetadata" (list . $name .Values.podLabels $annotations) | nindent 4 }}
    spec:
      terminationGracePeriodSeconds: {{ add .Values.shutdownWaitSeconds 120 }} # a node stops only when the others can do without it
      {{- include "barnabas.pod" (list . "node") | nindent 6 }}
      {{- with .Values.initContainers }}
      initContainers: {{ toJson . }}
      {{- end }}
      {{- if kindIs "slice" .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{ toJson .Values.topologySpreadConstraints }}
      {{- else }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app: {{ quote $name }}}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway # machines may have no zone
          labelSelector:
            matchLabels: {app: {{ quote $name }}}
      {{- end }}
      containers:
        - name: kafka
          {{- include "barnabas.container" (list . "node") | nindent 10 }}
          command:
            - barnabas
            - start
            - --from-env
            {{- with include "barnabas.overrides" . }}{{ trim . | nindent 12 }}{{ end }}
          ports:
            {{- range $port, $number := $ports }}
            - {name: {{ $port }}, containerPort: {{ $number }}}
            {{- end }}
          env:
            - name: KAFKA_NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            {{- include "barnabas.nodeEnv" (list . (print $name "-config")) | trim | nindent 12 }}
          {{- with .Values.extraEnvFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            failureThreshold: 6
            timeoutSeconds: 5
            terminationGracePeriodSeconds: 120
          readinessProbe: # updates and evictions wait until the replicas have caught up
            httpGet: {path: "/readyz?in-sync", port: metrics}
            periodSeconds: 1
            timeoutSeconds: 5
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
        {{- range .Values.extraContainers }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
{{- with include "barnabas.configSecret" . }}
---
apiVersion: v1
kind: Secret
{{ include "barnabas.metadata" (list $ (print $name "-config")) }}
data:
  {{- trim . | nindent 2 }}
{{- end }}
{{- if (.Values.serviceAccount).create }}
---
apiVersion: v1
kind: ServiceAccount
{{ include "barnabas.metadata" (list . (include "barnabas.serviceAccount" .) .Values.serviceAccount.annotations) }}
{{- end }}
