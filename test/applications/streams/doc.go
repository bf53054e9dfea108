// Package streams runs Apache Kafka's own applications on barnabas: Kafka Streams
// counting words exactly once, and Kafka Connect in distributed mode, while
// brokers, applications and workers are killed. It also tests streams groups
// (KIP-1071), with Kafka Streams 4.4 and with single requests. Flink's sink and a
// Connect source must stay exact through reboots and power losses.
package streams
