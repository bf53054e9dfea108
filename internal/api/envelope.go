package api

import "errors"

var _ = register(API{
	Key: 58, Name: "Envelope", Min: 0, Max: 0, MaxFrame: 1 << 20, Reuse: true,
	Versions: []string{"a client's request, forwarded by another broker (KIP-590)"},
	Access:   unrestricted("always closes the connection"),
	Handle:   handleEnvelope,
})

var errForwarding = errors.New("unexpected Envelope request: forwarding is disabled in ZooKeeper mode")

// handleEnvelope closes the connection, as Kafka does with ZooKeeper
// (KafkaApis.handleEnvelope without forwarding).
func handleEnvelope(_ *Broker, q *Request) { q.Fail(errForwarding) }
