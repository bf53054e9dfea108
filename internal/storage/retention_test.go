package storage

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// retained fills a log with segments of ten batches, a second apart, and lets
// retention run.
func retained(t *testing.T, hw int64, later time.Duration, kv ...string) (*Log, *vfs.Mem, *clock, *Manager) {
	t.Helper()
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	size := len(plain(t, 1, 0, "v"))
	l := create(t, m, topicConfig(t, append(kv, "segment.bytes", fmt.Sprint(10*size))...))
	for range 45 {
		appendPlain(t, l, 1, c.Now().UnixMilli(), "v")
		c.advance(time.Second)
	}
	l.SetHighWatermark(hw)
	m.Tick(c.advance(later))
	m.due.retention = c.Now()
	m.Tick(c.Now())
	return l, mem, c, m
}

func TestRetentionByTime(t *testing.T) {
	for _, x := range []struct {
		hw    int64
		later time.Duration
		ms    string
		start int64
	}{
		{45, 0, "1000000", 0},
		{45, 0, "30000", 10}, // the newest of the first segment is 36 s old
		{45, 0, "20000", 20},
		{15, 0, "20000", 10},            // not above the high watermark
		{45, time.Hour, "20000", 45},    // all: the active segment is rolled
		{44, time.Hour, "20000", 40},    // all but what is not replicated
		{45, 8760 * time.Hour, "-1", 0}, // no limit
	} {
		l, _, _, m := retained(t, x.hw, x.later, "retention.ms", x.ms)
		if l.StartOffset() != x.start || l.EndOffset() != 45 {
			t.Errorf("%+v: log spans offsets %d to %d, want %d to 45", x, l.StartOffset(), l.EndOffset(), x.start)
		}
		if _, err := l.Read(x.start-1, 100, 45, true); !errors.Is(err, ErrOffsetOutOfRange) {
			t.Errorf("%+v: read below the start offset: error = %v, want ErrOffsetOutOfRange", x, err)
		}
		if got := readAll(t, l, x.start, 45, 1000); int64(len(got)) != 45-x.start {
			t.Errorf("%+v: retained records = %d, want %d", x, len(got), 45-x.start)
		}
		if info := appendPlain(t, l, 1, 0, "v"); info.FirstOffset != 45 || info.LogStartOffset != x.start {
			t.Errorf("%+v: append = %+v, want first offset 45 and start offset %d", x, info, x.start)
		}
		must(t, m.Close())
	}
}

func TestRetentionBySize(t *testing.T) {
	size := len(plain(t, 1, 0, "v"))
	for _, x := range []struct {
		batches int
		start   int64
	}{{45, 0}, {44, 0}, {35, 10}, {34, 10}, {5, 40}, {0, 45}} {
		l, _, _, m := retained(t, 45, 0, "retention.ms", "-1", "retention.bytes", fmt.Sprint(x.batches*size))
		if l.StartOffset() != x.start || l.EndOffset() != 45 {
			t.Errorf("%+v: log spans offsets %d to %d, want %d to 45", x, l.StartOffset(), l.EndOffset(), x.start)
		}
		must(t, m.Close())
	}
}

func TestACompactedTopicKeepsItsRecords(t *testing.T) {
	l, _, _, m := retained(t, 45, time.Hour, "retention.ms", "1000", "retention.bytes", "0", "cleanup.policy", "compact")
	if l.StartOffset() != 0 {
		t.Fatalf("start offset = %d, want 0", l.StartOffset())
	}
	if _, err := l.DeleteRecordsTo(3); !errors.Is(err, ErrPolicy) || Code(err) != wire.PolicyViolation {
		t.Fatalf("deleting records of a compacted topic: error = %v, want ErrPolicy with POLICY_VIOLATION", err)
	}
	must(t, m.Close())
}

func TestOnlyDeleteRecordsDeletesUnderAnEmptyPolicy(t *testing.T) {
	l, _, c, m := retained(t, 45, time.Hour, "retention.ms", "1000", "retention.bytes", "0", "cleanup.policy", "")
	if got := l.StartOffset(); got != 0 {
		t.Fatalf("start offset after retention = %d, want 0", got)
	}

	if start, err := l.DeleteRecordsTo(23); start != 23 || err != nil {
		t.Fatalf("DeleteRecordsTo(23) = %d, %v, want 23", start, err)
	}
	must(t, l.retain(c.Now().UnixMilli()))
	if got := l.segments.All()[0].Base; got != 20 {
		t.Errorf("first segment = %d, want 20", got)
	}

	// The real policy may be compact.
	l.config.Store(l.Config().SuspendCleanup("unreadable"))
	if _, err := l.DeleteRecordsTo(30); !errors.Is(err, ErrPolicy) {
		t.Errorf("DeleteRecordsTo while the policy is in doubt: %v, want %v", err, ErrPolicy)
	}
	must(t, m.Close())
}

func TestFilesOfDeletedSegmentsGoAfterTheDelay(t *testing.T) {
	l, mem, c, m := retained(t, 45, 0, "retention.ms", "30000")
	deleted := func() (n int) {
		for name := range list(t, mem, part) {
			if awaitsRemoval(name) {
				n++
			}
		}
		return n
	}
	if n := deleted(); n == 0 || list(t, mem, part)[layout.OffsetName(0, layout.LogSuffix)] {
		t.Fatalf("files = %v, want the first segment renamed for removal", list(t, mem, part))
	}
	m.Tick(c.advance(59 * time.Second))
	if deleted() == 0 {
		t.Fatal("gone too early")
	}
	l.SetConfig(topicConfig(t))
	m.Tick(c.advance(2 * time.Second))
	if n := deleted(); n != 0 {
		t.Fatalf("deleted files after the delay = %d, want 0", n)
	}
	must(t, m.Close())
}

// Public bug reports, measured on Apache Kafka 2.8.2 and 3.9.1.
func TestDeleteRecordsAsKafkaDoes(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, nil)
	for range 5 {
		appendPlain(t, l, 1, 1000, "v")
	}
	l.SetHighWatermark(5)
	for _, x := range []struct {
		to, low int64
		code    wire.Code
	}{{2, 2, wire.None}, {1, 2, wire.None}, {99, -1, wire.OffsetOutOfRange}, {-2, -1, wire.OffsetOutOfRange}} {
		if low, err := l.DeleteRecordsTo(x.to); low != x.low || Code(err) != x.code {
			t.Errorf("DeleteRecordsTo(%d) = %d, %v; want %d, %v", x.to, low, err, x.low, x.code)
		}
	}
	if _, err := l.Read(0, 100, 5, true); Code(err) != wire.OffsetOutOfRange {
		t.Errorf("read of deleted records: error = %v, want OFFSET_OUT_OF_RANGE", err)
	}
	if l.StartOffset() != 2 {
		t.Errorf("start offset = %d, want 2", l.StartOffset())
	}
	if at, found, err := l.OffsetForTimestamp(0); err != nil || !found || at.Offset != 2 {
		t.Errorf("OffsetForTimestamp(0) = %+v, %t, %v; want offset 2", at, found, err)
	}
	// The new start offset survives kill -9.
	m2 := open(t, options(t, mem.CrashClone(vfs.KillProcess, nil), c))
	if l, _ := m2.Log(tp0); l.StartOffset() != 2 || l.EndOffset() != 5 {
		t.Errorf("after a kill the log spans offsets %d to %d, want 2 to 5", l.StartOffset(), l.EndOffset())
	}
	must(t, m2.Close())
	if low, err := l.DeleteRecordsTo(-1); low != 5 || err != nil {
		t.Errorf("DeleteRecordsTo(-1) = %d, %v; want 5", low, err)
	}
	if l.StartOffset() != 5 || l.EndOffset() != 5 {
		t.Errorf("the emptied log spans offsets %d to %d, want 5 to 5", l.StartOffset(), l.EndOffset())
	}
	must(t, m.Close())
	m = open(t, options(t, mem, c))
	if l, _ = m.Log(tp0); l.StartOffset() != 5 || l.EndOffset() != 5 || l.LastStableOffset() != 5 {
		t.Errorf("start, end and last stable offsets after a restart = %d, %d and %d, want 5 for each", l.StartOffset(), l.EndOffset(), l.LastStableOffset())
	}
	must(t, m.Close())
}

func TestSegmentsRoll(t *testing.T) {
	size := len(plain(t, 1, 0, "v"))
	count := func(kv []string, step time.Duration) int {
		c := newClock()
		m := open(t, options(t, vfs.NewMem(), c))
		defer m.Close()
		l := create(t, m, topicConfig(t, kv...))
		for range 20 {
			appendPlain(t, l, 1, c.Now().UnixMilli(), "v")
			c.advance(step)
		}
		return len(l.segments.All())
	}
	for _, x := range []struct {
		kv   []string
		step time.Duration
		want int
	}{
		{nil, time.Second, 1},
		{[]string{"segment.bytes", fmt.Sprint(5 * size)}, time.Second, 4},
		{[]string{"segment.bytes", fmt.Sprint(5*size - 1)}, time.Second, 5},
		{[]string{"segment.ms", "4000"}, time.Second, 4},
		{[]string{"segment.index.bytes", "40", "index.interval.bytes", "0"}, time.Second, 7}, // room for two time entries: three batches
	} {
		if got := count(x.kv, x.step); got != x.want {
			t.Errorf("%v: %d segments, expected %d", x.kv, got, x.want)
		}
	}
}

func TestAFollowersGapBeyondTheIndexBeginsASegment(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, nil)
	appendPlain(t, l, 1, 1000, "v")
	far := plain(t, 1, 1000, "far")
	copy(far, []byte{0, 0, 0, 1, 0, 0, 0, 0}) // offset 2^32
	_, err := l.AppendFollower(far)
	must(t, err)
	if ok, _ := vfs.Exists(mem, filepath.Join(part, layout.OffsetName(1<<32, layout.LogSuffix))); !ok {
		t.Fatalf("files = %v, want a segment at offset 2^32", list(t, mem, part))
	}
	if got := readAll(t, l, 0, 1<<32+1, 1000); len(got) != 2 || got[1].offset != 1<<32 {
		t.Fatalf("records = %v, want 2, the second at offset 2^32", got)
	}
	if _, err := l.AppendFollower(far); !errors.Is(err, ErrUnexpectedOffset) {
		t.Fatalf("repeated follower append: error = %v, want ErrUnexpectedOffset", err)
	}
	far[70] ^= 1
	copy(far, []byte{0, 0, 0, 2, 0, 0, 0, 0})
	if _, err := l.AppendFollower(far); !errors.Is(err, ErrInvalidBatch) {
		t.Fatalf("follower append with a wrong checksum: error = %v, want ErrInvalidBatch", err)
	}
	must(t, m.Close())
}

func TestRecordsWithoutTimestampsExpireByTheClustersTime(t *testing.T) {
	const behind = 30 * 24 * time.Hour
	r := newTestReplica(t, "retention.ms", "3600000")
	r.c.advance(time.Since(r.c.Now())) // to the clock of the file system
	r.l.dir().stamp = func(now time.Time) time.Time { return now.Add(behind) }
	appendPlain(t, r.l, 1, -1, "v")
	r.l.SetHighWatermark(1)

	r.l.dir().stamp = func(now time.Time) time.Time { return now }
	r.wantRetained(behind, 0) // the clock is corrected
	r.wantRetained(2*time.Hour, 1)
}

// After a clean shutdown, logs that nobody uses are not loaded for retention or
// compaction as long as their files show that there is nothing to do.
func TestIdleLogsAreNotLoadedInTheBackground(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	o := options(t, mem, c)
	topic := topicConfig(t, "segment.bytes", "300", "retention.ms", "3600000", "cleanup.policy", "delete,compact", "min.cleanable.dirty.ratio", "0")
	o.Topic = func(string) *config.Topic { return topic }
	m := open(t, o)
	l := create(t, m, topic)
	for i := range 10 {
		appendPlain(t, l, 1, c.Now().UnixMilli(), fmt.Sprint("a value that takes some room ", i))
	}
	l.SetHighWatermark(l.EndOffset())
	cleanAll(t, m)
	must(t, m.Close())
	touch := func() {
		for name := range list(t, mem, part) {
			must(t, mem.SetModTime(part+"/"+name, c.Now()))
		}
	}
	touch()
	m = open(t, o)
	l, _ = m.Log(tp0)
	m.Tick(c.advance(10 * time.Minute))
	cleanAll(t, m)
	if l.state.Load() != unloaded {
		t.Fatal("the idle log was loaded, want it left unloaded")
	}
	m.Tick(c.advance(time.Hour))
	if l.state.Load() != loaded || l.StartOffset() != 10 {
		t.Fatalf("start offset after retention = %d, want 10 and the log loaded", l.StartOffset())
	}
	must(t, m.Close())
}

// A compressed message of an old format has the offset of its last record; the
// segment that it begins has that of its first.
func TestARollBeforeACompressedMessage(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	v2 := func(first int64, n int) []byte {
		b := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1, BaseOffset: first, Codec: record.Gzip})
		for i := range n {
			b.Append(c.Now().UnixMilli()+int64(i), []byte("k"), []byte("v"))
		}
		out, err := b.Build()
		must(t, err)
		out, err = record.ConvertDown(out, record.ConvertOptions{Magic: 1, FirstOffset: first})
		must(t, err)
		return out
	}
	size := len(v2(0, 10))
	l := create(t, m, topicConfig(t, "segment.bytes", fmt.Sprint(size+size/2), "retention.bytes", fmt.Sprint(size)))
	for i := range int64(2) {
		_, err := l.AppendFollower(v2(10*i, 10))
		must(t, err)
	}
	l.SetHighWatermark(20)
	must(t, l.retain(c.Now().UnixMilli()))
	if got := readAll(t, l, l.StartOffset(), 20, 10000); l.StartOffset() != 10 || len(got) != 10 {
		t.Errorf("the log starts at %d and has %d records", l.StartOffset(), len(got))
	}
	must(t, m.Close())
}

func TestCheckpointsAreWrittenWhileRetentionSyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		syncing, release := make(chan struct{}, 10), make(chan struct{})
		o := options(t, vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
			if op == vfs.OpSync && strings.HasSuffix(name, layout.SnapshotSuffix) {
				syncing <- struct{}{}
				<-release
			}
			return nil
		}), newClock())
		o.Now, o.Manual = time.Now, false
		m := open(t, o)
		l := create(t, m, topicConfig(t, "retention.ms", "1000"))
		expectAt(t, 0, false)(produce(t, l, 1, 0, 0, 1))
		roll(t, l)
		appendPlain(t, l, 2, 1000, "v")
		l.SetHighWatermark(1)
		<-syncing
		l.SetHighWatermark(2)
		<-time.After(10 * time.Second) // of the bubble's time
		got, err := checkpoint.ParseOffsets(readFile(t, mem, "/d/"+layout.HighWatermarkFile))
		if err != nil || got[tp0] != 2 {
			t.Errorf("high watermark checkpoint = %v, %v; want 2 for t-0", got, err)
		}
		close(release)
		must(t, m.Close())
	})
}

// A large partition takes its time to be removed; who else does work in the
// background does not wait for it.
func TestCheckpointsAreWrittenWhileAPartitionIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		removing, release := make(chan struct{}, 1), make(chan struct{})
		o := options(t, vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
			if op == vfs.OpRemove && strings.HasSuffix(name, layout.DeleteDirSuffix) {
				removing <- struct{}{}
				<-release
			}
			return nil
		}), newClock())
		o.Now, o.Manual = time.Now, false
		m := open(t, o)
		l := create(t, m, nil)
		appendPlain(t, l, 2, 1000, "v")
		large := wire.TopicPartition{Topic: "large"}
		_, err := m.Create(large, wire.UUID{}, topicConfig(t, "file.delete.delay.ms", "0"))
		must(t, err)
		must(t, m.Delete(large))
		<-removing
		l.SetHighWatermark(2)
		<-time.After(10 * time.Second) // of the bubble's time
		got, err := checkpoint.ParseOffsets(readFile(t, mem, "/d/"+layout.HighWatermarkFile))
		if err != nil || got[tp0] != 2 {
			t.Errorf("high watermark checkpoint = %v, %v; want 2 for t-0", got, err)
		}
		close(release)
		must(t, m.Close())
	})
}
