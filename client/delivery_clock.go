package client

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// deliveryClock is a kgo hook that starts the delivery timeout of a record with its own timestamp.
// kgo counts from the timestamp, so an old record would fail at once, and a future one too late.
type deliveryClock struct {
	// off is set under kgo.StreamingCompression, which reads the timestamps again to merge batches.
	// NewProducer writes it before any record is sent.
	off bool
}

// OnProduceRecordPartitioned implements kgo.HookProduceRecordPartitioned. The record's batch has
// copied the timestamp by now, and kgo holds the lock under which it checks the timeout.
func (c *deliveryClock) OnProduceRecordPartitioned(r *kgo.Record, _ int32) {
	s := inFlightOf(r)
	s.partitioned = true
	if s.dated && !c.off {
		r.Timestamp = time.Now()
	}
}
