package storage

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/compact"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// keyed appends records whose keys and values are given; "-" is a tombstone.
func keyed(t testing.TB, l *Log, o record.BatchOptions, ts int64, kv ...string) {
	t.Helper()
	o.LeaderEpoch = -1
	b := record.NewBuilder(o)
	for i := 0; i < len(kv); i += 2 {
		var value []byte
		if kv[i+1] != "-" {
			value = []byte(kv[i+1])
		}
		b.Append(ts, []byte(kv[i]), value)
	}
	set, err := b.Build()
	must(t, err)
	_, err = l.Append(AppendRequest{Records: set, LogAppendTime: -1})
	must(t, err)
	l.SetHighWatermark(l.EndOffset())
}

// contents returns what is in the log as "offset:key=value", tombstones "-".
func contents(t testing.TB, l *Log) string {
	t.Helper()
	var out []string
	for from := l.StartOffset(); from < l.EndOffset(); {
		s, err := l.Read(from, 1<<20, l.EndOffset(), true)
		must(t, err)
		if s.Len == 0 {
			break
		}
		b := make([]byte, s.Len)
		_, err = s.ReadAt(b, 0)
		must(t, err)
		s.Release()
		for sp := record.Split(b); sp.Next(); {
			must(t, sp.Batch().Check())
			if sp.Batch().Control() {
				out = append(out, fmt.Sprintf("%d:marker", sp.Batch().BaseOffset()))
			} else {
				must(t, sp.Batch().Each(0, func(r *record.Record) error {
					value := "-"
					if r.Value != nil {
						value = string(r.Value)
					}
					out = append(out, fmt.Sprintf("%d:%s=%s", r.Offset, r.Key, value))
					return nil
				}))
			}
			from = sp.Batch().NextOffset()
		}
	}
	return strings.Join(out, " ")
}

// cleanAll cleans until nothing needs it.
func cleanAll(t testing.TB, m *Manager) {
	t.Helper()
	run := newCleanerRun(m.cleaner)
	for i := 0; m.cleaner.once(run, m.o.Now()); i++ {
		if i > 1000 {
			t.Fatal("the cleaner finds no end")
		}
	}
	for l, err := range m.cleaner.mu.uncleanable {
		t.Fatalf("compacting %v failed: %v", l.tp, err)
	}
}

func roll(t testing.TB, l *Log) {
	t.Helper()
	l.lockIdle()
	err := l.rollLocked(l.segments.End(), l.dir().now().UnixMilli())
	l.mu.Unlock()
	must(t, err)
}

func compacted(t testing.TB, c *clock, fsys vfs.FS, kv ...string) (*Manager, *Log) {
	m := open(t, options(t, fsys, c))
	return m, create(t, m, topicConfig(t, append([]string{"cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "file.delete.delay.ms", "0"}, kv...)...))
}

func TestCompactionKeepsTheLastRecordOfEachKey(t *testing.T) {
	for codec := range record.Codec(5) {
		mem, c := vfs.NewMem(), newClock()
		m, l := compacted(t, c, mem)
		ts := c.Now().UnixMilli()
		keyed(t, l, record.BatchOptions{Codec: codec}, ts, "a", "1", "b", "1", "c", "1")
		keyed(t, l, record.BatchOptions{Codec: codec}, ts, "a", "2", "b", "-")
		roll(t, l)
		keyed(t, l, record.BatchOptions{Codec: codec}, ts, "a", "3")
		roll(t, l)
		keyed(t, l, record.BatchOptions{Codec: codec}, ts, "a", "4")
		cleanAll(t, m)
		want := "2:c=1 4:b=- 5:a=3 6:a=4"
		if got := contents(t, l); got != want {
			t.Fatalf("records after compaction = %q, want %q", got, want)
		}
		if n := len(l.segments.All()); n != 2 {
			t.Fatalf("segments after compaction = %d, want them merged into 2", n)
		}
		c.advance(25 * time.Hour)
		keyed(t, l, record.BatchOptions{Codec: codec}, ts, "d", "1")
		roll(t, l)
		cleanAll(t, m) // the tombstone's time has come
		want = "2:c=1 6:a=4 7:d=1"
		if got := contents(t, l); got != want {
			t.Fatalf("records after the tombstone expired = %q, want %q", got, want)
		}
		checkpoint := string(readFile(t, mem, "/d/"+layout.CleanerFile))
		if checkpoint != "0\n2\n#crc32 0 2636048138\nt 0 8\n" {
			t.Fatalf("cleaner checkpoint = %q, want its checksum and offset 8 for t-0", checkpoint)
		}
		must(t, m.Close())
		m = open(t, options(t, mem, c))
		l, _ = m.Log(tp0)
		if got := contents(t, l); got != want || l.cleaned.Load() != 8 || l.EndOffset() != 8 {
			t.Fatalf("after a restart: records = %q, cleaned offset = %d, end offset = %d; want %q, 8 and 8", got, l.cleaned.Load(), l.EndOffset(), want)
		}
		must(t, m.Close())
	}
}

func TestCompactionStopsBeforeWhatIsTooYoungOrUndecided(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := compacted(t, c, mem, "min.compaction.lag.ms", "60000")
	keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", "1")
	keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", "2")
	roll(t, l)
	cleanAll(t, m)
	if got := contents(t, l); got != "0:a=1 1:a=2" {
		t.Fatalf(`records younger than min.compaction.lag.ms = %q, want "0:a=1 1:a=2"`, got)
	}
	c.advance(time.Minute + 1)
	l.SetHighWatermark(1)
	cleanAll(t, m)
	if got := contents(t, l); got != "0:a=1 1:a=2" {
		t.Fatalf(`records with the high watermark at 1 = %q, want "0:a=1 1:a=2"`, got)
	}
	l.SetHighWatermark(2)
	open := record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: 9}}
	keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "b", "1", "b", "2")
	keyed(t, l, open, c.Now().UnixMilli(), "a", "aborted")
	keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "b", "3")
	c.advance(time.Minute + 1)
	roll(t, l)
	cleanAll(t, m)
	if got := contents(t, l); got != "1:a=2 2:b=1 3:b=2 4:a=aborted 5:b=3" {
		t.Fatalf(`records with a transaction open = %q, want "1:a=2 2:b=1 3:b=2 4:a=aborted 5:b=3"`, got)
	}
	mark(t, l, 9, false)
	l.SetHighWatermark(l.EndOffset())
	c.advance(time.Minute + 1)
	roll(t, l)
	cleanAll(t, m)
	if got := contents(t, l); got != "1:a=2 5:b=3 6:marker" {
		t.Fatalf(`records after the abort = %q, want "1:a=2 5:b=3 6:marker"`, got)
	}
	aborted, err := l.AbortedTransactions(0, l.EndOffset())
	must(t, err)
	if len(aborted) != 1 {
		t.Fatalf("aborted transactions = %v, want 1", aborted)
	}
	must(t, m.Close())
}

func TestCompactionLetsMarkersGoAfterTheirRecords(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := compacted(t, c, mem)
	keyed(t, l, record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: 9}}, c.Now().UnixMilli(), "a", "1")
	mark(t, l, 9, true)
	keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", "2")
	// While the producer is known, its last batch stays as an empty one, and the
	// marker with it; then the marker gets a time to go, and goes.
	for round := range 4 {
		roll(t, l)
		cleanAll(t, m)
		if got := contents(t, l); !strings.HasPrefix(got, "1:marker 2:a=2") {
			t.Fatalf(`round %d: records = %q, want the prefix "1:marker 2:a=2"`, round, got)
		}
		if round == 1 {
			l.mu.Lock()
			l.mu.producers.Expire(1 << 62)
			l.mu.Unlock()
		}
		keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "x", fmt.Sprint(round))
		c.advance(25 * time.Hour)
	}
	roll(t, l)
	cleanAll(t, m)
	if got := contents(t, l); strings.Contains(got, "marker") {
		t.Fatalf("records = %q, want the marker removed", got)
	}
	must(t, m.Close())
}

// When the table of keys is full the cleaner goes as far as it came.
func TestCompactionInSeveralPasses(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := compacted(t, c, mem, "segment.bytes", "2000")
	want := map[string]string{}
	for i := range 400 {
		k, v := fmt.Sprint("k", i*7%97), fmt.Sprint(i)
		keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), k, v)
		want[k] = v
	}
	roll(t, l)
	run := newCleanerRun(m.cleaner)
	run.keys = compact.NewOffsetMap(30*compact.EntrySize, 0.9)
	passes := 0
	for m.cleaner.once(run, c.Now()) {
		passes++
	}
	got := map[string]string{}
	for r := range strings.FieldsSeq(contents(t, l)) {
		_, kv, _ := strings.Cut(r, ":")
		k, v, _ := strings.Cut(kv, "=")
		got[k] = v
	}
	if !maps.Equal(got, want) || passes < 4 || len(m.cleaner.mu.uncleanable) > 0 {
		t.Fatalf("%d passes left %d keys and the uncleanable logs %v, want at least 4 passes, the last values of %d keys and no such log",
			passes, len(got), m.cleaner.mu.uncleanable, len(want))
	}
	must(t, m.Close())
}

// At each of the cleaner's calls of the file system the power goes, or the
// process is killed: no key is lost, and no superseded value comes back for good.
//
//race:off tries a fault at each step
func TestCompactionSurvivesCrashesAtEachStep(t *testing.T) {
	for _, how := range []vfs.Crash{vfs.KillProcess, vfs.LoseUnsynced, vfs.LoseSome} {
		rng := seed(t)
		for stopAt := 1; ; stopAt++ {
			mem, c := vfs.NewMem(), newClock()
			m, l := compacted(t, c, mem, "segment.bytes", "600")
			for i := range 60 {
				keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), fmt.Sprint("k", i%7), fmt.Sprint(i))
			}
			roll(t, l)
			must(t, l.Flush())
			must(t, m.Checkpoint())
			before := contents(t, l)
			steps := &stepping{FS: mem, stopAt: stopAt, crash: func() *vfs.Mem { return mem.CrashClone(how, rng) }}
			replaceFS(t, l.dir(), steps)
			cleanAll(t, m)
			after := contents(t, l)
			clone := steps.clone
			must(t, m.Close())
			if clone == nil {
				break // it was through
			}
			o := options(t, clone, c)
			if how != vfs.KillProcess {
				o.BootID = "another"
			}
			m = open(t, o)
			l, _ = m.Log(tp0)
			got := contents(t, l)
			if _, err := l.ready(), error(nil); err != nil {
				t.Fatal(err)
			}
			if missing := lacks(got, after); missing != "" || lacks(before, got) != "" {
				t.Fatalf("%v at step %d: %s is missing\nbefore %s\ngot    %s\nafter  %s", how, stopAt, missing, before, got, after)
			}
			l.SetConfig(topicConfig(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "segment.bytes", "600"))
			l.SetHighWatermark(l.EndOffset())
			l.cleaned.Store(-1)
			cleanAll(t, m)
			if got := contents(t, l); got != after {
				t.Fatalf("%v at step %d, cleaned again:\n%s\nexpected\n%s", how, stopAt, got, after)
			}
			must(t, m.Close())
		}
	}
}

// lacks returns a record of sub that all does not have.
func lacks(all, sub string) string {
	have := strings.Fields(all)
	for r := range strings.FieldsSeq(sub) {
		if !slices.Contains(have, r) {
			return r
		}
	}
	return ""
}

// stepping takes a clone as after a crash before the stopAt'th change.
type stepping struct {
	vfs.FS
	stopAt, n int
	crash     func() *vfs.Mem
	clone     *vfs.Mem
}

func (s *stepping) step() {
	if s.n++; s.n == s.stopAt {
		s.clone = s.crash()
	}
}

func (s *stepping) Rename(from, to string) error { s.step(); return s.FS.Rename(from, to) }
func (s *stepping) Remove(name string) error     { s.step(); return s.FS.Remove(name) }
func (s *stepping) SyncDir(name string) error    { s.step(); return s.FS.SyncDir(name) }

// Kafka's LogConfig.maxSegmentMs: a record is not kept from being compacted by the
// active segment for longer than max.compaction.lag.ms.
func TestMaxCompactionLagRollsTheActiveSegment(t *testing.T) {
	for policy, want := range map[string]string{
		"compact": "3:a=3 4:a=4",
		"delete":  "0:a=0 1:a=1 2:a=2 3:a=3 4:a=4",
	} {
		c := newClock()
		m, l := compacted(t, c, vfs.NewMem(), "cleanup.policy", policy, "max.compaction.lag.ms", "3600000", "min.cleanable.dirty.ratio", "1", "segment.jitter.ms", "3600001")
		for _, value := range []string{"0", "1", "2", "3", "4"} {
			keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", value)
			cleanAll(t, m)
			c.advance(2 * time.Hour)
		}
		if got := contents(t, l); got != want {
			t.Errorf("%s: records = %q, want %q", policy, got, want)
		}
		for range 3 { // within the lag nothing is rolled
			keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", "again")
		}
		if n := len(l.segments.All()); policy == "compact" && n > 4 {
			t.Errorf("segments after appends within the lag = %d, want at most 4", n)
		}
		must(t, m.Close())
	}
}

// min.cleanable.dirty.ratio: the part of a log that was not cleaned yet, in bytes.
func TestTheDirtiestLogIsCleanedFirstAndACleanOneNotAtAll(t *testing.T) {
	c := newClock()
	m, l := compacted(t, c, vfs.NewMem(), "min.cleanable.dirty.ratio", "0.5")
	defer m.Close()
	other, err := m.Create(wire.TopicPartition{Topic: "other"}, wire.UUID{}, l.Config())
	must(t, err)
	write := func(l *Log, n int, key func(i int) string) {
		for i := range n {
			keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), key(i), "v")
		}
		roll(t, l)
	}
	same := func(int) string { return "k" }
	for _, l := range []*Log{l, other} { // a head in which nothing is superseded
		write(l, 6, func(i int) string { return string(rune('a' + i)) })
	}
	cleanAll(t, m)
	write(l, 4, same)
	cleanAll(t, m)
	if l.cleaned.Load() != 6 || other.cleaned.Load() != 6 {
		t.Fatalf("cleaned offsets at a dirty ratio of 0.4 = %d and %d, want both still 6", l.cleaned.Load(), other.cleaned.Load())
	}
	write(l, 5, same)      // 9 of 15
	write(other, 14, same) // 14 of 20
	run := newCleanerRun(m.cleaner)
	for i, want := range [][2]int64{{6, 20}, {15, 20}} {
		if !m.cleaner.once(run, c.Now()) || l.cleaned.Load() != want[0] || other.cleaned.Load() != want[1] {
			t.Fatalf("pass %d: cleaned offsets = %d and %d, want %v", i, l.cleaned.Load(), other.cleaned.Load(), want)
		}
	}
	if m.cleaner.once(run, c.Now()) {
		t.Error("the cleaner ran although both logs are clean")
	}
}

// BenchmarkCompaction cleans 64 MB in 16 KiB batches, in which each key occurs four times.
func BenchmarkCompaction(b *testing.B) {
	const records, perBatch = 60_000, 15
	value := make([]byte, 1024)
	b.SetBytes(records * int64(len(value)))
	for b.Loop() {
		b.StopTimer()
		o := options(b, vfs.OS, newClock())
		o.Dirs = []string{b.TempDir()}
		m := open(b, o)
		l := create(b, m, topicConfig(b, "cleanup.policy", "compact", "segment.bytes", "16777216"))
		for first := 0; first < records; first += perBatch {
			builder := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
			for i := first; i < first+perBatch; i++ {
				builder.Append(1000, binary.BigEndian.AppendUint64(nil, uint64(i%(records/4))), value)
			}
			set, err := builder.Build()
			must(b, err)
			_, err = l.Append(AppendRequest{Records: set, LogAppendTime: -1})
			must(b, err)
		}
		roll(b, l)
		l.SetHighWatermark(l.EndOffset())
		must(b, l.checkpoint())
		b.StartTimer()
		cleanAll(b, m)
		b.StopTimer()
		must(b, m.Close())
		b.StartTimer()
	}
}
