# The rules that apply without metrics.rules.file. They yield the names of the JMX
# exporter 0.20's example rules for Kafka, and two more that Strimzi's dashboard
# reads: connection counts, and (through alias) networkprocessoravgidle_percent.
# They add the totals of failed and successful authentications.
# The JMX exporter accepts this file too; it ignores alias.
lowercaseOutputName: true
rules:
  # Gauges
  - pattern: '^kafka\.network<type=SocketServer, name=NetworkProcessorAvgIdlePercent><>Value'
    name: kafka_network_socketserver_networkprocessoravgidlepercent
    alias: kafka_network_socketserver_networkprocessoravgidle_percent
    type: GAUGE
  - pattern: '^(kafka[\w.]+)<type=(\w+), name=([\w-]+)(?:, ([\w-]+)=("[^"]*"|[^,>]+))?(?:, ([\w-]+)=([^,>]+))?><>Value'
    name: $1_$2_$3
    labels: {$4: $5, $6: $7}
    type: GAUGE

  # Meters
  - pattern: '^(kafka\.\w+)<type=(\w+), name=(\w+)PerSec(?:, (\w+)=([^,>]+))?(?:, (\w+)=([^,>]+))?(?:, (\w+)=([^,>]+), (\w+)=([^,>]+))?><>Count'
    name: $1_$2_$3_total
    labels: {$4: $5, $6: $7, $8: $9, $10: $11}
    type: COUNTER
  - pattern: '^(kafka\.\w+)<type=(\w+), name=(\w+)Percent><>MeanRate'
    name: $1_$2_$3_percent
    type: GAUGE

  # Histograms and timers
  - pattern: '^(kafka\.\w+)<type=(\w+), name=([\w-]+)(?:, ([\w-]+)=([^,>]+))?><>Count'
    name: $1_$2_$3_count
    labels: {$4: $5}
    type: COUNTER
  - pattern: '^(kafka\.\w+)<type=(\w+), name=(\w+)(?:, ([\w-]+)=([^,>]+))?><>(\d+)thPercentile'
    name: $1_$2_$3
    labels: {$4: $5, quantile: 0.$6}
    type: GAUGE

  # Quotas
  - pattern: '^kafka\.server<type=(\w+), (?:user=([^,>]+)|(?:user=([^,>]+), )?client-id=(.+))><>([a-z-]+):'
    name: kafka_server_quota_$5
    labels: {resource: $1, user: $2$3, clientId: $4}
    type: GAUGE

  # Connections
  - pattern: '^kafka\.server<type=socket-server-metrics, listener=([^,>]+), networkProcessor=(\d+)><>connection-count'
    name: kafka_server_socket_server_metrics_connection_count
    labels: {listener: $1, networkProcessor: $2}
    type: GAUGE
  - pattern: '^kafka\.server<type=socket-server-metrics, listener=([^,>]+), networkProcessor=(\d+)><>(failed|successful)-authentication-total'
    name: kafka_server_socket_server_metrics_$3_authentication_total
    labels: {listener: $1, networkProcessor: $2}
    type: COUNTER
