package storage

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
)

// transact appends transactions, of which every other one is aborted, and their records
// say so.
func transact(t *testing.T, l *Log, n int) {
	producer, rng := record.Producer{ID: 7}, seed(t)
	add := func(o record.BatchOptions, origin Origin, records int, key, value []byte) {
		o.LeaderEpoch, o.Transactional = -1, true
		b := record.NewBuilder(o)
		for range records {
			b.Append(1000, key, value)
		}
		set, err := b.Build()
		if err == nil {
			_, err = l.Append(AppendRequest{Records: set, LogAppendTime: -1, Origin: origin})
		}
		if err != nil {
			t.Error(err)
		}
	}
	for i := range n {
		kind, records := byte(i%2), 1+rng.IntN(3)
		add(record.BatchOptions{Producer: &producer}, Client, records, nil, []byte([]string{"aborted", "committed"}[kind]+strings.Repeat(".", rng.IntN(100))))
		producer.Sequence += int32(records)
		add(record.BatchOptions{Producer: &record.Producer{ID: 7, Sequence: -1}, Control: true}, Coordinator, 1, []byte{0, 0, 0, kind}, make([]byte, 6))
		l.SetHighWatermark(l.EndOffset())
	}
}

// readOnce reads from an offset as a consumer of read_committed does, and returns the
// next one.
func readOnce(l *Log, from int64) (int64, error) {
	upTo := l.LastStableOffset()
	s, err := l.Read(from, 3000, upTo, true)
	if err != nil || s.Len == 0 {
		return from, err
	}
	defer s.Release()
	b := make([]byte, s.Len)
	if n, err := s.ReadAt(b, 0); n < len(b) {
		return from, fmt.Errorf("%d of %d bytes: %w", n, len(b), err)
	}
	txns, err := l.AbortedTransactions(from, upTo)
	if err != nil {
		return from, err
	}
	next := from
	for sp := record.Split(b); sp.Next(); next = sp.Batch().NextOffset() {
		batch := sp.Batch()
		if err := batch.Check(); err != nil {
			return from, err
		}
		if batch.Control() || batch.LastOffset() < from {
			continue
		}
		told := false
		for _, txn := range txns {
			told = told || txn.FirstOffset == batch.BaseOffset()
		}
		if err := batch.Each(0, func(r *record.Record) error {
			if is := strings.HasPrefix(string(r.Value), "aborted"); is != told {
				return fmt.Errorf("record %d: aborted %v, told %v", r.Offset, is, told)
			}
			return nil
		}); err != nil {
			return from, err
		}
	}
	return next, nil
}

// Consumers get what there is, whole and with what is known of it, while segments are
// deleted, records too, the log moves to and fro, and few files may be open.
func TestConsumersOfALogThatChangesAllTheTime(t *testing.T) {
	dir := t.TempDir()
	m := open(t, Options{Dirs: []string{filepath.Join(dir, "a"), filepath.Join(dir, "b")}, Config: broker(t), BrokerID: 1, ClusterID: "c",
		Logger: quiet(), Manual: true, MaxOpenFiles: 3})
	l := create(t, m, topicConfig(t, "segment.bytes", "20000", "retention.bytes", "100000", "index.interval.bytes", "200", "file.delete.delay.ms", "0"))
	var over atomic.Bool
	var all sync.WaitGroup
	during := func(work func() error) {
		all.Go(func() {
			for !over.Load() && !t.Failed() {
				if err := work(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	during(func() error {
		m.dirs[0].removeDue(time.Now().Add(time.Hour))
		m.dirs[1].removeDue(time.Now().Add(time.Hour))
		return l.retain(time.Now().UnixMilli())
	})
	during(func() error {
		_, err := l.DeleteRecordsTo(l.StartOffset() + (l.HighWatermark()-l.StartOffset())/3)
		return err
	})
	during(func() error {
		to := m.dirs[0].Path()
		if l.Dir() == to {
			to = m.dirs[1].Path()
		}
		err := m.Move(tp0, to)
		if mv := m.moveOf(tp0); mv != nil {
			m.runMove(mv)
		}
		return err
	})
	for range 3 {
		from := int64(0)
		during(func() (err error) {
			if from, err = readOnce(l, from); Code(err) == wire.OffsetOutOfRange && from < l.StartOffset() {
				from, err = l.StartOffset(), nil
			}
			return err
		})
	}
	transact(t, l, 5000)
	over.Store(true)
	all.Wait()
	must(t, m.Close())
}
