package storage

import (
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

func TestSnapshotsAreDurableBeforeTheStartOffsetRises(t *testing.T) {
	m := open(t, options(t, vfs.NewMem(), newClock()))
	defer m.Close()
	l, err := m.Create(wire.TopicPartition{Topic: snapshotTopic}, wire.UUID{}, topicConfig(t))
	must(t, err)
	appendPlain(t, l, 5, 1000, "update")
	appendPlain(t, l, 2, 1000, "snapshot")
	must(t, l.RaiseStartOffset(5))
	if l.StartOffset() != 5 || l.FlushedOffset() != 7 {
		t.Errorf("the log starts at %d and is durable up to %d", l.StartOffset(), l.FlushedOffset())
	}
}
