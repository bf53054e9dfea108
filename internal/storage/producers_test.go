package storage

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// produce sends n records of a producer.
func produce(t testing.TB, l *Log, pid int64, epoch int16, seq int32, n int) (AppendInfo, error) {
	t.Helper()
	o := record.BatchOptions{LeaderEpoch: -1, Producer: &record.Producer{ID: pid, Epoch: epoch, Sequence: seq}}
	return l.Append(AppendRequest{Records: batch(t, o, n, l.dir().now().UnixMilli(), "v"), LogAppendTime: -1})
}

func expectAt(t testing.TB, want int64, duplicate bool) func(AppendInfo, error) {
	return func(info AppendInfo, err error) {
		t.Helper()
		if err != nil || info.FirstOffset != want || info.Duplicate != duplicate {
			t.Fatalf("got %+v %v, expected offset %d, duplicate %v", info, err, want, duplicate)
		}
		if duplicate && info.LogAppendTime < 0 {
			t.Fatal("a duplicate returns the time of the batch kept")
		}
	}
}

func expectErr(t testing.TB, want error, code wire.Code) func(AppendInfo, error) {
	return func(_ AppendInfo, err error) {
		t.Helper()
		if !errors.Is(err, want) || Code(err) != code {
			t.Fatalf("got %v (%v), expected %v (%v)", err, Code(err), want, code)
		}
	}
}

// Public bug reports, measured on Apache Kafka 2.8.2 and 3.9.1.
func TestIdempotentRetriesMatchKafka(t *testing.T) {
	m := open(t, options(t, vfs.NewMem(), newClock()))
	defer m.Close()
	l := create(t, m, nil)
	for seq := range int32(7) {
		expectAt(t, int64(seq), false)(produce(t, l, 1, 0, seq, 1))
	}
	for seq := int32(6); seq >= 2; seq-- {
		expectAt(t, int64(seq), true)(produce(t, l, 1, 0, seq, 1))
	}
	gap := expectErr(t, ErrOutOfOrderSequence, wire.OutOfOrderSequenceNumber)
	gap(produce(t, l, 1, 0, 1, 1))
	gap(produce(t, l, 1, 0, 0, 1))
	gap(produce(t, l, 1, 0, 9, 1))
	gap(produce(t, l, 1, 0, 6, 2))
	expectAt(t, 7, false)(produce(t, l, 2, 0, 5, 1)) // an unknown producer may start anywhere

	expectAt(t, 8, false)(produce(t, l, 3, 0, 1<<31-2, 2))
	expectAt(t, 10, false)(produce(t, l, 3, 0, 0, 1))
	expectAt(t, 11, false)(produce(t, l, 4, 0, 1<<31-1, 3))
	expectAt(t, 14, false)(produce(t, l, 4, 0, 2, 1))
	expectAt(t, 11, true)(produce(t, l, 4, 0, 1<<31-1, 3))

	gap(produce(t, l, 1, 1, 7, 1))
	expectAt(t, 15, false)(produce(t, l, 1, 1, 0, 1))
	expectErr(t, ErrProducerFenced, wire.InvalidProducerEpoch)(produce(t, l, 1, 0, 7, 1))
}

func TestProducersAreRememberedAcrossStops(t *testing.T) {
	for _, how := range []string{"clean", "killed", "killed after a roll"} {
		t.Run(how, func(t *testing.T) {
			mem, c := vfs.NewMem(), newClock()
			m := open(t, options(t, mem, c))
			cfg := topicConfig(t, "segment.bytes", "300")
			l := create(t, m, cfg)
			for seq := range int32(7) { // each in a segment of its own, or nearly
				expectAt(t, int64(seq), false)(produce(t, l, 1, 3, seq, 1))
			}
			if how != "clean" {
				if how == "killed after a roll" {
					m.Tick(c.advance(time.Second)) // the flusher writes the snapshot
				}
				mem = mem.CrashClone(vfs.KillProcess, nil)
			}
			must(t, m.Close())
			m = open(t, options(t, mem, c))
			defer m.Close()
			l, _ = m.Log(tp0)
			l.SetConfig(cfg)
			for seq := int32(6); seq >= 2; seq-- { // Kafka's snapshot has the last one only
				expectAt(t, int64(seq), true)(produce(t, l, 1, 3, seq, 1))
			}
			gap := expectErr(t, ErrOutOfOrderSequence, wire.OutOfOrderSequenceNumber)
			gap(produce(t, l, 1, 3, 1, 1))
			gap(produce(t, l, 1, 3, 8, 1))
			expectErr(t, ErrProducerFenced, wire.InvalidProducerEpoch)(produce(t, l, 1, 2, 7, 1))
			expectAt(t, 7, false)(produce(t, l, 1, 3, 7, 1))
			expectAt(t, 3, true)(produce(t, l, 1, 3, 3, 1))
			gap(produce(t, l, 1, 3, 2, 1))
		})
	}
}

// What a snapshot leaves out is read when a client repeats it, not when the log is
// loaded, and is known also when other batches came first or the records went.
func TestBatchesBeforeASnapshotAreBackfilledWhenTheyAreNeeded(t *testing.T) {
	const batches = 8
	for _, first := range []string{"", "a batch of its own", "retention", "compaction"} {
		t.Run(first, func(t *testing.T) {
			mem, c := vfs.NewMem(), newClock()
			m := open(t, options(t, mem, c))
			cfg := topicConfig(t, "segment.bytes", "100", "retention.bytes", "1", "cleanup.policy", "delete")
			if first == "compaction" {
				cfg = topicConfig(t, "segment.bytes", "100", "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0")
			}
			l := create(t, m, cfg)
			for seq := range int32(batches) {
				expectAt(t, int64(seq), false)(produce(t, l, 1, 0, seq, 1))
			}
			must(t, m.Close())
			m = open(t, options(t, mem, c))
			defer m.Close()
			l, _ = m.Log(tp0)
			l.SetConfig(cfg)
			must(t, l.ready())
			if l.mu.producers.OmittedBelow() == 0 {
				t.Fatal("loading did not leave the batches before the snapshot unread")
			}
			oldest, size := int32(batches-producerstate.CachedBatches), l.Size()
			l.SetHighWatermark(batches)
			switch first {
			case "a batch of its own":
				expectAt(t, batches, false)(produce(t, l, 1, 0, batches, 1))
				oldest++
			case "retention":
				must(t, l.retain(c.Now().UnixMilli()))
			case "compaction":
				cleanAll(t, m)
			}
			if (first == "retention" || first == "compaction") && l.Size() == size {
				t.Fatal("no record has gone")
			}
			for seq := int32(batches - 1); seq >= oldest; seq-- {
				expectAt(t, int64(seq), true)(produce(t, l, 1, 0, seq, 1))
			}
			expectErr(t, ErrOutOfOrderSequence, wire.OutOfOrderSequenceNumber)(produce(t, l, 1, 0, oldest-1, 1))
		})
	}
}

// Each producer's five batches in flight are as large as the topic allows, and lie between those of the others.
func TestLargeBatchesOfSeveralProducersAreRecognizedAfterARestart(t *testing.T) {
	const producers, rounds = 3, producerstate.CachedBatches + 1
	value := strings.Repeat("v", 1_000_000)
	for _, first := range []string{"nothing", "retention"} {
		t.Run(first, func(t *testing.T) {
			mem, c := vfs.NewMem(), newClock()
			m := open(t, options(t, mem, c))
			cfg := topicConfig(t, "segment.bytes", "4000000", "retention.bytes", "1")
			l := create(t, m, cfg)
			send := func(id int64, sequence int32) (AppendInfo, error) {
				o := record.BatchOptions{LeaderEpoch: -1, Producer: &record.Producer{ID: id, Sequence: sequence}}
				return l.Append(AppendRequest{Records: batch(t, o, 1, c.Now().UnixMilli(), value), LogAppendTime: -1})
			}
			for offset := range int64(producers * rounds) {
				expectAt(t, offset, false)(send(offset%producers, int32(offset/producers)))
			}
			must(t, m.Close())

			m = open(t, options(t, mem, c))
			defer m.Close()
			l, _ = m.Log(tp0)
			l.SetConfig(cfg)
			must(t, l.ready())
			if first == "retention" {
				l.SetHighWatermark(producers * rounds)
				must(t, l.retain(c.Now().UnixMilli()))
				if l.StartOffset() <= producers {
					t.Fatalf("start offset = %d, want one beyond a batch that is retried", l.StartOffset())
				}
			}

			for id := range int64(producers) {
				for sequence := int32(1); sequence < rounds; sequence++ {
					expectAt(t, int64(sequence)*producers+id, true)(send(id, sequence))
				}
				expectErr(t, ErrOutOfOrderSequence, wire.OutOfOrderSequenceNumber)(send(id, 0))
			}
		})
	}
}

// A producer that went quiet is known for producer.id.expiration.ms, as it is set
// at the time.
func TestIdleProducersExpire(t *testing.T) {
	c := newClock()
	m := open(t, options(t, vfs.NewMem(), c))
	defer m.Close()
	l := create(t, m, nil)
	send := func(seq int32) (AppendInfo, error) {
		o := record.BatchOptions{LeaderEpoch: -1, Producer: &record.Producer{ID: 1, Sequence: seq}}
		return l.Append(AppendRequest{Records: batch(t, o, 1, c.Now().UnixMilli(), "v"), LogAppendTime: -1})
	}
	gap := expectErr(t, ErrOutOfOrderSequence, wire.OutOfOrderSequenceNumber)
	expectAt(t, 0, false)(send(0))
	m.Tick(c.advance(23 * time.Hour))
	gap(send(77))
	m.Tick(c.advance(2 * time.Hour))
	expectAt(t, 1, false)(send(77))

	m.SetConfig(brokerWith(t, "producer.id.expiration.ms", "3600000"))
	m.Tick(c.advance(50 * time.Minute))
	gap(send(99))
	m.Tick(c.advance(20 * time.Minute))
	expectAt(t, 2, false)(send(99))
}

// By the time of its records a producer of old ones has expired as soon as it sends,
// and it may be about to repeat what it sent when the broker ended.
func TestAProducerOfOldRecordsIsKnownAfterARestart(t *testing.T) {
	for _, how := range []string{"clean", "killed"} {
		mem, c := vfs.NewMem(), newClock()
		m := open(t, options(t, mem, c))
		l := create(t, m, nil)
		expectAt(t, 0, false)(produce(t, l, 1, 0, 0, 1))
		if how == "killed" {
			mem = mem.CrashClone(vfs.KillProcess, nil)
		}
		must(t, m.Close())
		c.advance(48 * time.Hour)
		m = open(t, options(t, mem, c))
		l, _ = m.Log(tp0)
		_, err := l.Producers() // it is loaded
		must(t, err)
		c.advance(-48 * time.Hour) // which makes the same batch
		expectAt(t, 0, true)(produce(t, l, 1, 0, 0, 1))
		must(t, m.Close())
	}
}

// control builds a transaction's marker.
func control(t testing.TB, pid int64, epoch int16, commit bool, coordinatorEpoch int32) []byte {
	t.Helper()
	kind := uint16(0)
	if commit {
		kind = 1
	}
	key := binary.BigEndian.AppendUint16([]byte{0, 0}, kind)
	value := binary.BigEndian.AppendUint32([]byte{0, 0}, uint32(coordinatorEpoch))
	b := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1, Transactional: true, Control: true,
		Producer: &record.Producer{ID: pid, Epoch: epoch, Sequence: record.NoSequence}})
	b.Append(2000, key, value)
	out, err := b.Build()
	must(t, err)
	return out
}

func transactional(t testing.TB, l *Log, pid int64, seq int32, n int) AppendInfo {
	t.Helper()
	o := record.BatchOptions{LeaderEpoch: -1, Transactional: true, Producer: &record.Producer{ID: pid, Sequence: seq}}
	info, err := l.Append(AppendRequest{Records: batch(t, o, n, 1000, "v"), LogAppendTime: -1})
	must(t, err)
	l.SetHighWatermark(l.EndOffset())
	return info
}

func mark(t testing.TB, l *Log, pid int64, commit bool) {
	t.Helper()
	_, err := l.Append(AppendRequest{Records: control(t, pid, 0, commit, 1), LogAppendTime: -1, Origin: Coordinator})
	must(t, err)
	l.SetHighWatermark(l.EndOffset())
}

func TestTransactionsHoldTheLastStableOffset(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, topicConfig(t, "segment.bytes", "400"))
	appendPlain(t, l, 1, 1000, "v") // 0
	stable := func(want int64) {
		t.Helper()
		if got := l.LastStableOffset(); got != want {
			t.Fatalf("last stable offset %d, expected %d", got, want)
		}
	}
	transactional(t, l, 1, 0, 2) // 1, 2
	stable(1)
	transactional(t, l, 2, 0, 1) // 3
	mark(t, l, 1, false)         // 4
	stable(3)
	transactional(t, l, 1, 2, 1) // 5
	mark(t, l, 2, true)          // 6
	stable(5)
	mark(t, l, 1, false) // 7
	stable(8)

	aborted := func() {
		t.Helper()
		got, err := l.AbortedTransactions(0, 8)
		if err != nil || len(got) != 2 || got[0] != (AbortedTxn{ProducerID: 1, FirstOffset: 1}) || got[1] != (AbortedTxn{ProducerID: 1, FirstOffset: 5}) {
			t.Fatalf("aborted transactions up to offset 8 = %v, %v; want those of producer 1 from offsets 1 and 5", got, err)
		}
		if got, err = l.AbortedTransactions(0, 2); err != nil || len(got) != 1 || got[0].FirstOffset != 1 {
			t.Fatalf("aborted transactions up to offset 2 = %v, %v; want only that from offset 1", got, err)
		}
	}
	aborted()
	killed := mem.CrashClone(vfs.KillProcess, nil)
	must(t, m.Close())
	for _, fsys := range []vfs.FS{killed, mem} {
		m = open(t, options(t, fsys, c))
		l, _ = m.Log(tp0)
		l.SetHighWatermark(8)
		stable(8)
		aborted()
		must(t, m.Close())
	}
}

func TestAMarkerIsReplicatedBeforeItCounts(t *testing.T) {
	m := open(t, options(t, vfs.NewMem(), newClock()))
	defer m.Close()
	l := create(t, m, nil)
	transactional(t, l, 1, 0, 2)
	_, err := l.Append(AppendRequest{Records: control(t, 1, 0, true, 1), LogAppendTime: -1, Origin: Coordinator})
	must(t, err)
	if got := l.LastStableOffset(); got != 0 {
		t.Fatalf("last stable offset with the marker above the high watermark = %d, want 0", got)
	}
	l.SetHighWatermark(3)
	if got := l.LastStableOffset(); got != 3 {
		t.Fatalf("last stable offset with the marker replicated = %d, want 3", got)
	}
}

// A leader's high watermark may be moved by others as soon as the end has moved.
func TestATransactionCountsAsOpenBeforeItCanBeRead(t *testing.T) {
	var l *Log
	var fail error
	fsys := vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
		if op != vfs.OpWrite || l == nil || !strings.HasSuffix(name, ".log") {
			return nil
		}
		if l.unstable.Load() != 1 {
			t.Errorf("first unstable offset during the write = %d, want 1", l.unstable.Load())
		}
		return fail
	})
	m := open(t, options(t, fsys, newClock()))
	defer m.Close()
	log := create(t, m, nil)
	appendPlain(t, log, 1, 1000, "v")
	log.SetHighWatermark(1)
	l, fail = log, syscall.EIO
	o := record.BatchOptions{LeaderEpoch: -1, Transactional: true, Producer: &record.Producer{ID: 1}}
	if _, err := log.Append(AppendRequest{Records: batch(t, o, 1, 1000, "v"), LogAppendTime: -1}); !errors.Is(err, syscall.EIO) {
		t.Fatalf("append with a failing write: error = %v, want EIO", err)
	}
	if got := log.unstable.Load(); got != -1 {
		t.Errorf("first unstable offset after a failed write = %d, want -1", got)
	}
	fail = nil
	transactional(t, log, 1, 0, 1)
	if got := log.LastStableOffset(); got != 1 {
		t.Errorf("last stable offset = %d, want 1", got)
	}
}

func TestALeadersHighWatermarkDoesNotGoBack(t *testing.T) {
	m := open(t, options(t, vfs.NewMem(), newClock()))
	defer m.Close()
	l := create(t, m, nil)
	appendPlain(t, l, 3, 1000, "v")
	var raising sync.WaitGroup
	for hw := range int64(4) {
		raising.Go(func() { l.RaiseHighWatermark(hw) })
	}
	raising.Wait()
	l.RaiseHighWatermark(1) // of an append that was slow
	if hw, stable := l.HighWatermark(), l.LastStableOffset(); hw != 3 || stable != 3 {
		t.Errorf("high watermark = %d, last stable offset = %d; want 3 and 3", hw, stable)
	}
}

func TestMarkersOfOldCoordinatorsAndStrayBatchesAreRejected(t *testing.T) {
	m := open(t, options(t, vfs.NewMem(), newClock()))
	defer m.Close()
	l := create(t, m, nil)
	transactional(t, l, 1, 0, 1)
	expectErr(t, ErrInvalidTxnState, wire.InvalidTxnState)(produce(t, l, 1, 0, 1, 1))
	expectErr(t, ErrOutOfOrderSequence, wire.OutOfOrderSequenceNumber)(produce(t, l, 1, 0, 2, 1))
	mark(t, l, 1, true)
	_, err := l.Append(AppendRequest{Records: control(t, 1, 0, true, 0), Origin: Coordinator})
	expectErr(t, ErrCoordinatorFenced, wire.TransactionCoordinatorFenced)(AppendInfo{}, err)
}

// A marker may come between the question whether a transaction has the partition
// and the batch that was asked about: then the batch would hang.
func TestABatchWhoseTransactionEndedWhileItWasVerifiedIsRejected(t *testing.T) {
	m := open(t, options(t, vfs.NewMem(), newClock()))
	defer m.Close()
	l := create(t, m, nil)
	verified := func(seq int32, at int64) (AppendInfo, error) {
		o := record.BatchOptions{LeaderEpoch: -1, Transactional: true, Producer: &record.Producer{ID: 1, Sequence: seq}}
		return l.Append(AppendRequest{Records: batch(t, o, 1, 1000, "v"), LogAppendTime: -1, Verified: at + 1})
	}
	expectAt(t, 0, false)(verified(0, l.EndOffset()))
	before := l.EndOffset()
	mark(t, l, 1, true)
	expectErr(t, ErrInvalidTxnState, wire.InvalidTxnState)(verified(1, before))
	expectAt(t, 2, false)(verified(1, l.EndOffset()))
	expectAt(t, 3, false)(verified(2, before)) // the next transaction has begun: it has the partition
}

//tier:interop works through large inputs
//race:off writes for many producers in one goroutine
func TestASnapshotOfManyProducers(t *testing.T) {
	const n = 1_500_000
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	appendPlain(t, create(t, m, nil), 1, 1000, "v")
	must(t, m.Close())
	b := binary.BigEndian.AppendUint16(make([]byte, 0, producerstate.SnapshotHeaderSize+n*producerstate.SnapshotEntrySize), 1)
	b = binary.BigEndian.AppendUint32(append(b, 0, 0, 0, 0), n)
	for id := range uint64(n) {
		b = binary.BigEndian.AppendUint64(b, id)
		b = append(b, 0, 0, 0, 0, 0, 5) // epoch 0, last sequence 5
		b = append(b, make([]byte, 12)...)
		b = binary.BigEndian.AppendUint64(b, uint64(c.Now().UnixMilli()))
		b = append(b, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff)
	}
	binary.BigEndian.PutUint32(b[2:], crc32.Checksum(b[6:], segment.Castagnoli))
	must(t, vfs.WriteFile(mem, part+"/"+layout.OffsetName(1, layout.SnapshotSuffix), b, 0o644))
	m = open(t, options(t, mem, c))
	defer m.Close()
	l, _ := m.Log(tp0)
	if got := len(readAll(t, l, 0, 1, 100)); got != 1 || m.Dirs()[0].Err != nil {
		t.Fatalf("records read = %d, directories = %v; want 1 record and the directory online", got, m.Dirs())
	}
	if all := l.mu.producers.Describe(); len(all) != n || all[n-1].LastSequence != 5 {
		t.Errorf("producers = %d, want %d, the last at sequence 5", len(all), n)
	}
}

// With many producers a snapshot takes longer than what it saves: it is taken when
// a segment is rolled and at the stop, as Kafka does, not at each checkpoint.
func TestSnapshotsOfManyProducersAreNotTakenAtEachCheckpoint(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, nil)
	for id := range int64(2000) {
		o := record.BatchOptions{LeaderEpoch: -1, Producer: &record.Producer{ID: id}}
		_, err := l.Append(AppendRequest{Records: batch(t, o, 1, c.Now().UnixMilli(), "v"), LogAppendTime: -1})
		must(t, err)
	}
	snapshots := func(fsys vfs.FS) (n int) {
		for name := range list(t, fsys, part) {
			if strings.HasSuffix(name, layout.SnapshotSuffix) {
				n++
			}
		}
		return n
	}
	must(t, l.checkpoint())
	if got := snapshots(mem); got != 0 || l.RecoveryPoint() != 2000 {
		t.Errorf("%d snapshots, recovery point %d", got, l.RecoveryPoint())
	}
	must(t, m.Checkpoint())
	killed := mem.CrashClone(vfs.KillProcess, nil)
	roll(t, l)
	must(t, l.checkpoint())
	if got := snapshots(mem); got != 1 {
		t.Errorf("snapshots after a roll = %d, want 1", got)
	}
	must(t, m.Close())
	m = open(t, options(t, killed, c))
	l, _ = m.Log(tp0)
	if got := len(readAll(t, l, 0, 2000, 1<<20)); got != 2000 || l.mu.producers.Len() != 2000 {
		t.Errorf("after a crash: records = %d, producers = %d; want 2000 of each", got, l.mu.producers.Len())
	}
	must(t, m.Close())
	if got := snapshots(killed); got != 1 {
		t.Errorf("snapshots after a clean shutdown = %d, want 1", got)
	}
}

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
