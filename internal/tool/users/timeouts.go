package users

import "maps"

// A dead machine closes no connection, so a client leaves it only after these timeouts. Their
// defaults are 30 to 60 seconds, although the brokers replace the machine in about 3.
const (
	// requestTimeoutMs outlasts the brokers' detection of a hung follower or disk, for which a healthy leader waits.
	requestTimeoutMs = "10000"
	// connectionTimeoutMs covers the round trips of TCP, TLS and SCRAM between continents.
	connectionTimeoutMs = "5000"
	// reconnectBackoffMs is Java's default. librdkafka's equals requestTimeoutMs: a request that waited for
	// the next attempt would then expire during its login, which closes the connection, again and again.
	reconnectBackoffMs = "1000"
)

// javaTimeouts have no enable.idempotence. It is the default, and to set it would make acks=1 an error.
var javaTimeouts = map[string]string{
	"request.timeout.ms":                     requestTimeoutMs,
	"socket.connection.setup.timeout.ms":     connectionTimeoutMs,
	"socket.connection.setup.timeout.max.ms": connectionTimeoutMs,
}

const idempotenceNotice = `java.properties has a short request timeout, after which a producer without idempotence may store a record twice.
Keep acks=all, and set enable.idempotence=true for a Java client older than 3.2.`

// librdkafkaProducer has idempotence, since a request that timed out may have been appended. That
// rejects acks=1, which is why librdkafka.properties has none of these.
var librdkafkaProducer = map[string]string{
	"enable.idempotence":                 "true",
	"reconnect.backoff.max.ms":           reconnectBackoffMs,
	"request.timeout.ms":                 requestTimeoutMs,
	"socket.timeout.ms":                  requestTimeoutMs,
	"socket.connection.setup.timeout.ms": connectionTimeoutMs,
}

// A group commits nothing for a partition that is empty. With the clients' default, it would skip the records that
// arrive there while it is stopped. Share consumers reject this property, so only the files for consumers have it.
const offsetResetKey, fromOldest = "auto.offset.reset", "earliest"

var javaConsumer = map[string]string{offsetResetKey: fromOldest}

var librdkafkaConsumer = map[string]string{
	offsetResetKey:                       fromOldest,
	"reconnect.backoff.max.ms":           reconnectBackoffMs,
	"socket.timeout.ms":                  requestTimeoutMs,
	"socket.connection.setup.timeout.ms": connectionTimeoutMs,
}

// deriveRoles gives Java's consumer, and librdkafka's producer and consumer, the present common settings and their own.
func (s *clientSettings) deriveRoles() {
	s.JavaConsumer = maps.Clone(s.Java)
	maps.Copy(s.JavaConsumer, javaConsumer)

	s.LibrdkafkaProducer = maps.Clone(s.Librdkafka)
	maps.Copy(s.LibrdkafkaProducer, librdkafkaProducer)
	delete(s.LibrdkafkaProducer, "group.id") // a producer would warn of it

	s.LibrdkafkaConsumer = maps.Clone(s.Librdkafka)
	maps.Copy(s.LibrdkafkaConsumer, librdkafkaConsumer)
}
