# docs/operate/kubernetes.md has the procedures that use these values.

# 1 is a single node for development. With 3 or more, the first three pods are the voters.
replicas: 3

image:
  repository: localhost/barnabas
  tag: "" # the chart's appVersion
  pullSecrets: [] # names of Secrets

# Fixed at installation.
storage:
  size: 20Gi
  className: "" # the cluster's default

resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 2Gi}

nodeSelector: {}
tolerations: []

# The pod label that becomes broker.rack. From 1.35 on, Kubernetes gives each pod the
# topology.kubernetes.io/zone of its machine.
rackLabel: ""

# Advertise a Service for each pod, POD.NAMESPACE.svc. Its address survives a restart, so clients do not wait
# for their DNS cache. A certificate must cover those names, and "kubectl scale" creates no such Service.
podServices: false

# How long a terminating pod keeps serving while the quorum or min.insync.replicas depends on it.
shutdownWaitSeconds: 3600

# Broker properties, such as log.retention.hours: 72.
config: {}

# Whether TLS and SASL are on is fixed at installation.
tls:
  secret: "" # has tls-combined.pem (key and certificate chain) and ca.crt
sasl:
  secret: "" # has password, that of the user admin

# A LoadBalancer Service for each pod, advertised as POD.DOMAIN:9094.
external:
  domain: ""
  annotations: {}
  allowUnauthenticated: false

ui:
  secret: "" # has token and, with TLS, client.properties

registry:
  enabled: false
  allowUnauthenticated: false

# Continuous backup to S3. Further backup.* properties go in config.
backup:
  bucket: ""
  prefix: ""
  region: ""
  endpoint: "" # the URL of a store other than AWS
  pathStyle: false
  # Has access-key-id, secret-access-key and encryption-secret. Keep a copy of the last
  # outside the cluster: nothing can be restored without it.
  secret: ""
  instanceProfile: false # use the machine's role instead of the two access keys

# A PodMonitor and a PrometheusRule, for the Prometheus Operator.
monitoring:
  enabled: false
  labels: {}
