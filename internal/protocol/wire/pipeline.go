package wire

// PipelineTag carries pipelined replication in Fetch v12 and later, between Barnabas
// brokers. Kafka ignores it in a request and never sends it.
//
//	request                 FetchMode int8
//	response                microseconds for which the leader held the request, int64
//	partition of a response the offset that its records were read from, int64
//
// A leader that responds with the tag accepts FetchAhead and FetchDrain in that session.
const PipelineTag = ExtensionTag + 48

// FetchMode is the value of PipelineTag in a request.
type FetchMode int8

// The modes.
const (
	// FetchUntagged stands for a request without the tag.
	FetchUntagged FetchMode = iota
	// FetchPlain is an ordinary Fetch, the only one in flight in its session.
	FetchPlain
	// FetchAhead may be sent while others are in flight. Its offsets report what the
	// follower has appended, and count on arrival. Its response continues where the
	// previous one ended. It neither adds nor removes partitions.
	FetchAhead
	// FetchDrain is a FetchAhead that ends the wait of all before it, and its own.
	FetchDrain
)

// Pipelined reports whether the mode is FetchAhead or FetchDrain.
func (m FetchMode) Pipelined() bool { return m == FetchAhead || m == FetchDrain }
