package storage

import (
	"errors"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

func TestReissuedProducerEpochIsNotTakenForARetry(t *testing.T) {
	m := open(t, options(t, vfs.NewMem(), newClock()))
	l := create(t, m, topicConfig(t))
	for i, c := range []struct {
		timestamp int64
		value     string
		want      error
	}{{1, "a", nil}, {1, "a", nil}, {2, "a", nil}, {3, "b", ErrOutOfOrderSequence}} {
		b := record.NewBuilder(record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: 1}})
		b.Append(c.timestamp, nil, []byte(c.value))
		batch, err := b.Build()
		must(t, err)
		if _, err := l.Append(AppendRequest{Records: batch, Origin: Client, LogAppendTime: -1}); !errors.Is(err, c.want) || l.EndOffset() != 1 {
			t.Errorf("batch %d: %v, log end offset %d; want %v, 1", i, err, l.EndOffset(), c.want)
		}
	}
	must(t, m.Close())
}
