// Package changeover tests that a running Apache Kafka cluster changes over to
// Barnabas broker by broker, on the same directories, ids and server.properties,
// and back again, while a producer and a consumer group go on. The steps are
// those of docs/operate/migration/rolling.md, and for a quorum of docs/operate/migration/back-to-kafka.md.
//
// It also stops the brokers of a mixed cluster in the middle of operations, with several releases of Kafka.
package changeover
