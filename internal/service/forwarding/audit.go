package forwarding

import (
	"encoding/json"
	"fmt"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/service"
)

// Trail receives the description of a forwarded change, for the audit log.
type Trail interface {
	// Value adds what was asked for a topic.
	Value(topic, name string, value any)
	// Result adds the outcome for a topic or, unless partition is "", for one of its partitions.
	Result(topic, partition string, code wire.Code)
}

// Describe adds a command to a trail, and reports whether it is one of this package's changes.
// response is nil if the command failed as a whole.
func Describe(t Trail, name string, request, response []byte) bool {
	switch name {
	case deleteCommand:
		results := decoded[[]*service.Error](response)
		for i, topic := range decoded[deleteRequest](request).Topics {
			t.Value(topic.Name, "id", topic.ID)
			if i < len(results) {
				t.Result(topic.Name, "", codeOf(results[i]))
			}
		}
	case growCommand:
		in := decoded[growRequest](request)
		t.Value(in.Topic, "partitions", in.From+len(in.Added))
		if response != nil {
			t.Result(in.Topic, "", codeOf(decoded[*service.Error](response)))
		}
	case electCommand:
		in := decoded[electRequest](request)
		for _, p := range in.Partitions {
			t.Value(p.Topic, fmt.Sprint("election_type.", p.Partition), in.Type)
		}
		describeResults(t, response)
	case reassignCommand:
		for _, p := range decoded[reassignRequest](request).Partitions {
			t.Value(p.Topic, fmt.Sprint("replicas.", p.Partition), p.Replicas)
		}
		describeResults(t, response)
	default:
		return false
	}
	return true
}

func describeResults(t Trail, response []byte) {
	for _, r := range decoded[[]partitionResult](response) {
		t.Result(r.Topic, fmt.Sprint(r.Partition), codeOf(r.Error))
	}
}

// decoded returns what can be read of some JSON. The handler has rejected a malformed request.
func decoded[T any](data []byte) (value T) {
	_ = json.Unmarshal(data, &value)
	return value
}

func codeOf(result *service.Error) wire.Code {
	switch {
	case result == nil:
		return wire.None
	case result.Code == wire.NotController: // see outcomeOf
		return wire.RequestTimedOut
	}
	return result.Code
}
