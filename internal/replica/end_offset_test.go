package replica

import (
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/sys/vfs"
)

// A clean stop vouches for three records, which have gone since: the high watermark
// of then acknowledges none that comes in their place.
func TestNothingIsAcknowledgedByAHighWatermarkThatWasRecordedWrongly(t *testing.T) {
	c, err := config.NewBroker(map[string]string{"broker.id": "1"})
	if err != nil {
		t.Fatal(err)
	}
	mem := vfs.NewMem()
	led := func(replicas ...int32) (*Partition, *storage.Manager) {
		s, err := storage.Open(storage.Options{Dirs: []string{"/d"}, FS: mem, Config: c, BrokerID: 1, Manual: true})
		if err != nil {
			t.Fatal(err)
		}
		m := NewManager(Options{BrokerID: 1, Storage: s})
		t.Cleanup(m.Close)
		apply(t, m, 4, 1, wire.UUID{}, state(0, 1, 0, replicas...))
		return m.Partition(wire.TopicPartition{Topic: "t"}), s
	}
	p, s := led(1)
	p.put(t, 3)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if err := mem.Remove("/d/t-0/00000000000000000000.log"); err != nil {
		t.Fatal(err)
	}
	p, s = led(1, 2)
	defer s.Close()
	b := record.NewBuilder(record.BatchOptions{})
	b.Append(1, nil, []byte("v"))
	made, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	info, err := p.Append(storage.AppendRequest{Records: made, LogAppendTime: -1}, true)
	if err != nil || info.FirstOffset != 0 {
		t.Fatalf("Append = %+v, %v; want first offset 0", info, err)
	}
	if _, done := p.Acked(info.LastOffset + 1); done {
		t.Error("acknowledged without the follower, at the high watermark", p.HighWatermark())
	}
}
