package delivery

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/storage/throttle"
)

// coldLogs returns logs of 10 MB each, so that a fetch can afford the span of only one.
func coldLogs(t *testing.T, partitions int32) []*storage.Log {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	dir := t.TempDir()
	c, err := config.NewBroker(map[string]string{"broker.id": "1", "log.dirs": dir, "zookeeper.connect": "unused:1"})
	check(err)
	m, err := storage.Open(storage.Options{
		Dirs: []string{dir}, Manual: true, Config: c, BrokerID: 1, ClusterID: "c", Logger: slog.New(slog.DiscardHandler),
	})
	check(err)
	t.Cleanup(func() { check(m.Close()) })

	for partition := range partitions {
		log, err := m.Create(wire.TopicPartition{Topic: "jobs", Partition: partition}, wire.UUID{1}, config.DefaultTopic())
		check(err)
		for range 20 {
			b := record.NewBuilder(record.BatchOptions{})
			b.Append(time.Now().UnixMilli(), nil, make([]byte, 500_000))
			batch, err := b.Build()
			check(err)
			_, err = log.Append(storage.AppendRequest{Records: batch, LogAppendTime: -1})
			check(err)
		}
	}

	m.Tick(time.Now().Add(2 * throttle.WarmFor))
	return m.Logs()
}

func TestEachFetchOfColdRecordsServesOneMorePartition(t *testing.T) {
	logs := coldLogs(t, 2)
	for want := 1; want <= len(logs); want++ {
		f := Fetch{MaxBytes: 50 << 20, Spans: new(storage.SpanBudget)}
		served := 0
		for _, log := range logs {
			s, err := f.read(log, log, 0, log.EndOffset())
			if errors.Is(err, storage.ErrOverBudget) {
				continue
			}
			if err != nil {
				t.Fatal(err)
			}

			if s.Len == 0 || s.Len > largestRead {
				t.Errorf("bytes of a partition = %d, want 1 to %d", s.Len, largestRead)
			}
			s.Release()
			served++
		}

		if served != want {
			t.Errorf("partitions served = %d, want %d", served, want)
		}
	}
}
