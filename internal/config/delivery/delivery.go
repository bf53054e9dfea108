// Package delivery holds what produce and console-producer ask of package client beyond its public options.
package delivery

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ErrUnacknowledged fails the records after a Policy's timeout, if the topic's metadata shows no cause.
var ErrUnacknowledged = errors.New("no record was acknowledged")

// Policy makes a producer of one topic behave as a command needs: it is idempotent where its
// settings and the broker allow that, and it has no limit on retries and no delivery timeout
// unless its properties set them. Pass a *Policy to client.Native.
type Policy struct {
	kgo.Opt // nil; it only makes a Policy an argument of client.Native

	Topic string
	// Timeout fails the queued records once none has been acknowledged for this long. 0 is no limit.
	Timeout time.Duration
	// TopicTimeout, if it is set, replaces Timeout until a broker has told the topic's partitions.
	TopicTimeout time.Duration
	// AwaitsTopic keeps the records for a missing topic until the timeout.
	AwaitsTopic bool
	// ConnectsEarly prepares for the topic before the first record, while the command makes its own requests.
	ConnectsEarly bool
	// LargeBatches lets batches exceed batch.size, as far as the topic and the network allow.
	LargeBatches bool

	// OnWaiting gets the likely cause of a wait of several seconds, once for each wait.
	OnWaiting func(cause error)
	// OnLimit gets the topic's max.message.bytes, if the producer can read it.
	OnLimit func(bytes int)
}
