package coordinator

import (
	"context"
	"errors"
	"fmt"

	"barnabas/internal/protocol/record"
)

// replayBuffer is how many bytes Replay reads at a time.
const replayBuffer = 256 << 10

// Replayer is the part of a [Machine] that follows a log.
type Replayer interface {
	Replay(e Entry) error
	End(m Marker, position int64)
}

// Replay applies the batches of the offsets [from, upTo) to a state that no shard owns. Like a
// load, it skips unknown records and fails at a corrupt batch. It returns how far it has come.
func Replay(ctx context.Context, log Log, from, upTo int64, state Replayer) (next int64, err error) {
	var buffer []byte
	for next = from; next < upTo; {
		if err := ctx.Err(); err != nil {
			return next, err
		}

		if buffer == nil {
			buffer = make([]byte, replayBuffer)
		}
		read, err := log.Read(next, upTo, buffer)
		if err != nil {
			return next, err
		}

		before := next
		batches := record.Split(read)
		for batches.Next() {
			b := batches.Batch()
			if err := b.Check(); err != nil {
				return next, fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)
			}
			replayBatch(b, next, state)
			next = max(next, b.NextOffset())
		}
		if err := batches.Err(); err != nil && !errors.Is(err, record.ErrTorn) {
			return next, err
		}

		if next == before { // compaction has left a gap up to the end
			return upTo, nil
		}
	}
	return next, nil
}

// replayBatch skips what is malformed or unknown, which the coordinator has logged when it loaded.
func replayBatch(b record.Batch, from int64, state Replayer) {
	_ = b.Each(maxLoadBatch, func(r *record.Record) error {
		switch {
		case r.Offset < from:
		case b.Control():
			if m, ok := markerOf(b, r); ok {
				state.End(m, r.Offset)
			}
		default:
			e := Entry{Position: r.Offset, Time: r.Timestamp, Record: Record{r.Key, r.Value}}
			if b.Transactional() {
				e.Transactional = true
				e.Producer = Producer{b.ProducerID(), b.ProducerEpoch()}
			}
			_ = state.Replay(e)
		}
		return nil
	})
}
