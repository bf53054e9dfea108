package storage

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
	"barnabas/test/support/race"
)

// sent is a batch of a producer, or a marker.
type sent struct {
	first, last int64
	pid         int64
	seq         int32 // of its first record; -1: a marker
	commit      bool
	txn         bool
}

// judged is what batches tell of producers and transactions, worked out naively.
type judged struct {
	open    map[int64]int64 // producer -> first offset of its transaction
	newest  map[int64]sent
	aborted []string
}

func judge(batches []sent, start int64) judged {
	j := judged{open: map[int64]int64{}, newest: map[int64]sent{}}
	for _, b := range batches {
		if b.seq >= 0 {
			j.newest[b.pid] = b
			if _, has := j.open[b.pid]; b.txn && !has {
				j.open[b.pid] = b.first
			}
			continue
		}
		if first, has := j.open[b.pid]; has && !b.commit && b.last >= start {
			j.aborted = append(j.aborted, fmt.Sprint(b.pid, " from ", first))
		}
		delete(j.open, b.pid)
	}
	return j
}

func (j judged) stable(end, start int64) int64 {
	for _, first := range j.open {
		end = min(end, max(first, start))
	}
	return end
}

// crashing drives a log with transactions, and crashes it in the middle of a random
// operation on its files.
type crashing struct {
	t       *testing.T
	rng     *rand.Rand
	mem     *vfs.Mem
	c       *clock
	m       *Manager
	l       *Log
	history []sent // what the log holds or held below its start
	left    int    // operations until the crash
	how     vfs.Crash
	after   *vfs.Mem // what the crash left
	at      string   // the operation in whose place it came
	start   int64    // of the log then
	flushed int64    // its flushed offset at the last crash
	beside  bool     // syncs are slow enough for others to append
	boots   int      // of the machine
}

func (r *crashing) hook(op vfs.Op, name string, _ int) error {
	if r.left--; r.left == 0 && r.l != nil {
		r.crash(fmt.Sprint(op, " ", name))
	}
	if op == vfs.OpSync && r.beside && r.rng.IntN(2) == 0 {
		r.beside = false
		r.append()
		r.beside = true
	}
	return nil
}

func (r *crashing) crash(at string) {
	r.after, r.at, r.start = r.mem.CrashClone(r.how, r.rng), at, r.l.segments.Start()
	r.flushed = r.l.flushed.Load()
}

func (r *crashing) append() {
	pid := r.rng.Int64N(3)
	j := judge(r.history, 0)
	_, open := j.open[pid]
	b := sent{pid: pid, txn: pid > 0}
	p := &record.Producer{ID: pid}
	origin := Client
	var set []byte
	if open && r.rng.IntN(2) == 0 {
		b.seq, b.commit = -1, r.rng.IntN(2) == 0
		set, origin = control(r.t, pid, 0, b.commit, 1), Coordinator
	} else {
		n := 1 + r.rng.IntN(3)
		if last, has := j.newest[pid]; has {
			b.seq = last.seq + int32(last.last-last.first) + 1
		}
		p.Sequence = b.seq
		set = batch(r.t, record.BatchOptions{LeaderEpoch: -1, Producer: p, Transactional: b.txn}, n, 1000, "v")
	}
	info, err := r.l.Append(AppendRequest{Records: set, LogAppendTime: -1, Origin: origin})
	must(r.t, err)
	b.first, b.last = info.FirstOffset, info.LastOffset
	r.history = append(r.history, b)
	if r.rng.IntN(2) == 0 {
		r.l.RaiseHighWatermark(r.l.EndOffset() - r.rng.Int64N(4))
	}
}

func (r *crashing) step() {
	hw, end := r.l.HighWatermark(), r.l.EndOffset()
	switch r.rng.IntN(12) {
	case 0, 1:
		r.beside = true
		must(r.t, r.l.checkpoint())
		r.beside = false
	case 2:
		must(r.t, r.m.Checkpoint())
	case 3:
		to := hw + r.rng.Int64N(end-hw+1)
		must(r.t, r.l.TruncateTo(to))
		r.history = slices.DeleteFunc(r.history, func(b sent) bool { return b.last >= to })
	case 4:
		to := r.l.StartOffset()
		for _, b := range r.history { // no start within a batch: truncating that would move it
			if b.last < hw && r.rng.IntN(2) == 0 {
				to = max(to, b.last+1)
			}
		}
		_, err := r.l.DeleteRecordsTo(to)
		must(r.t, err)
		must(r.t, r.l.retain(0))
	case 5:
		roll := r.l.segments.Active().Size.Load() > 0
		must(r.t, r.l.rollTo(end))
		if roll {
			must(r.t, r.l.retain(0))
		}
	default:
		r.append()
	}
}

// restart goes on with what a clean shutdown, a kill or a power loss leaves; false when
// that was nothing.
func (r *crashing) restart() bool {
	left, config, start := r.mem, r.l.Config(), r.l.segments.Start()
	how := r.rng.IntN(3)
	if how > 0 {
		left = r.mem.CrashClone([]vfs.Crash{vfs.KillProcess, vfs.LoseUnsynced}[how-1], nil)
	}
	r.flushed = r.l.flushed.Load()
	r.l = nil // no crash meanwhile
	must(r.t, r.m.Close())
	r.mem = left
	o := options(r.t, vfs.NewFaulty(r.mem, r.hook), r.c)
	if how == 2 {
		r.boots++
	}
	o.BootID = fmt.Sprint("boot ", r.boots)
	r.m = open(r.t, o)
	l, ok := r.m.Log(tp0)
	if !ok {
		return false
	}
	l.SetConfig(config)
	acceptGaps(r.t, l, r.flushed)
	if how == 2 && l.StartOffset() == l.EndOffset() {
		return false
	}
	r.history = r.kept(l, start)
	r.l = l
	return true
}

// kept returns what a log that began at start holds or held after a crash: of what
// was deleted some may be there again, and some may be lost.
func (r *crashing) kept(l *Log, start int64) (all []sent) {
	deleted := min(max(start, l.StartOffset()), l.EndOffset())
	stored := map[int64]bool{}
	must(r.t, l.eachBatch(l.segments.All(), l.segments.First().Base, func(_ *segment.Segment, sc *segment.Scanner) error {
		stored[sc.Header.BaseOffset()] = true
		return nil
	}))
	first := l.segments.First().Base
	if skipped := l.listing().Skipped(); len(skipped) > 0 { // lost, not deleted
		first = skipped[0].Base
	}
	for _, b := range r.history {
		lostUnsynced := b.first >= max(r.flushed, first) && !stored[b.first]
		if b.last < deleted && !lostUnsynced {
			all = append(all, b)
		}
	}
	for _, b := range r.read(l) {
		if b.last >= deleted {
			all = append(all, b)
		}
	}
	return all
}

// read returns the batches of a log.
func (r *crashing) read(l *Log) (all []sent) {
	for from := l.StartOffset(); from < l.EndOffset(); {
		s, err := l.Read(from, 1<<20, l.EndOffset(), true)
		must(r.t, err)
		if s.Len == 0 {
			return all
		}
		data := make([]byte, s.Len)
		if n, err := s.ReadAt(data, 0); n < len(data) {
			r.t.Fatalf("read = %d bytes, %v; want %d", n, err, len(data))
		}
		s.Release()
		for sp := record.Split(data); sp.Next(); {
			b := sp.Batch()
			x := sent{first: b.BaseOffset(), last: b.LastOffset(), pid: b.ProducerID(), seq: b.BaseSequence(), txn: b.Transactional()}
			if b.Control() {
				m, err := producerstate.ReadMarker(b)
				must(r.t, err)
				x.commit = m.Kind == producerstate.Commit
			}
			all = append(all, x)
			from = b.NextOffset()
		}
	}
	return all
}

func (r *crashing) check() {
	o := options(r.t, r.after, r.c)
	if r.how != vfs.KillProcess {
		r.boots++
	}
	o.BootID = fmt.Sprint("boot ", r.boots)
	m := open(r.t, o)
	defer func() { must(r.t, m.Close()) }()
	l, ok := m.Log(tp0)
	if !ok {
		return // lost before its directory was durable
	}
	acceptGaps(r.t, l, r.flushed)
	start, end := l.StartOffset(), l.EndOffset()
	if r.how != vfs.KillProcess && start == end {
		return // records that were deleted before they were durable
	}
	l.SetHighWatermark(end)
	want := judge(r.kept(l, r.start), start)
	got, err := l.AbortedTransactions(start, end)
	must(r.t, err)
	var aborted []string
	for _, t := range got {
		aborted = append(aborted, fmt.Sprint(t.ProducerID, " from ", t.FirstOffset))
	}
	if !slices.Equal(aborted, want.aborted) {
		r.t.Errorf("[%d, %d): aborted are %v, not %v", start, end, aborted, want.aborted)
	}
	if got, want := l.LastStableOffset(), want.stable(end, start); got != want {
		r.t.Errorf("[%d, %d): the last stable offset is %d, not %d", start, end, got, want)
	}
	for pid, b := range want.newest {
		again := batch(r.t, record.BatchOptions{LeaderEpoch: -1, Producer: &record.Producer{ID: pid, Sequence: b.seq}, Transactional: b.txn}, int(b.last-b.first)+1, 1000, "v")
		info, err := l.Append(AppendRequest{Records: again, LogAppendTime: -1})
		if err != nil || !info.Duplicate || info.FirstOffset != b.first {
			r.t.Errorf("[%d, %d): a repeat of producer %d's batch at %d returns %+v %v", start, end, pid, b.first, info, err)
		}
	}
}

// Whatever operation on its files a crash comes in place of, a start knows of
// producers and transactions what the batches tell, also those that are deleted.
//
//tier:interop tries a crash at each step
func TestProducersAndTransactionsAfterACrashAnywhere(t *testing.T) {
	runs := race.Sample(2000, 40)
	if os.Getenv("BARNABAS_SOAK") != "" {
		runs = 40_000
	}
	if n, err := strconv.Atoi(os.Getenv("BARNABAS_RUNS")); err == nil {
		runs = n
	}
	crashOnce(t, 7314927169179477951)  // left an abort in the index whose marker was lost
	crashOnce(t, 14853877973809333640) // left an index that relied on a lost commit marker
	crashOnce(t, 4554360585907171717)  // loses an unsynced batch below the start offset
	crashOnce(t, 18156193415580439319) // loses all of an unsynced first segment, and keeps the next
	crashOnce(t, 3673534962441727276)  // the same, with the last batch of a producer
	rng := seed(t)
	for range runs {
		crashOnce(t, rng.Uint64())
		if t.Failed() {
			return
		}
	}
}

func crashOnce(t *testing.T, n uint64) {
	r := &crashing{t: t, rng: rand.New(rand.NewPCG(n, 2)), mem: vfs.NewMem(), c: &clock{now: time.UnixMilli(1000)}}
	r.how, r.left = vfs.Crash(r.rng.IntN(2)), 1+r.rng.IntN(400)
	o := options(t, vfs.NewFaulty(r.mem, r.hook), r.c)
	o.BootID = "boot 0"
	r.m = open(t, o)
	size := len(control(t, 1, 0, true, 1))
	kv := []string{"segment.bytes", fmt.Sprint(size * (2 + r.rng.IntN(6))), "retention.ms", "-1"}
	if r.rng.IntN(2) == 0 {
		kv = append(kv, "retention.bytes", fmt.Sprint(size*8))
	}
	r.l = create(t, r.m, topicConfig(t, kv...))
	for range 60 {
		if r.rng.IntN(60) == 0 && !r.restart() {
			must(t, r.m.Close())
			return
		}
		r.step()
		if r.rng.IntN(8) == 0 {
			r.m.Tick(r.c.advance(time.Second))
		}
		if r.after != nil {
			break
		}
	}
	if r.after == nil {
		r.crash("the next")
	}
	r.check()
	if t.Failed() {
		t.Logf("run %d, crash %d in place of %q; the log held %+v, files %s", n, r.how, r.at, r.history, strings.Join(slices.Sorted(maps.Keys(list(t, r.after, part))), " "))
	}
	must(t, r.m.Close())
}

// The process was killed before it had synced the names of new files; then the power
// goes.
func TestASyncAfterAKillCoversTheNamesOfFiles(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	appendPlain(t, create(t, m, nil), 1, 1000, "v")
	killed := mem.CrashClone(vfs.KillProcess, nil)
	must(t, m.Close())
	fsys, n := countOf(killed, vfs.OpSyncDir, func(name string) bool { return name == part || name == "/d" })
	m = open(t, options(t, fsys, c))
	l, _ := m.Log(tp0)
	*n = 0
	must(t, l.Flush())
	if *n != 2 {
		t.Errorf("directories synced = %d, want 2", *n)
	}
	must(t, m.Close())
}

// Records that are appended during an fsync can be durable above the flushed offset.
func TestAPowerLossRestoresNoTruncatedAbort(t *testing.T) {
	for _, rolled := range []bool{false, true} {
		r := newTestReplica(t)
		r.produceTxn(1, 0, "a")
		if rolled {
			roll(t, r.l)
		}
		mark(t, r.l, 1, false)
		must(t, r.l.Flush())
		r.l.flushed.Store(0)
		must(t, r.l.TruncateTo(1))
		mark(t, r.l, 1, true)
		mem := r.fs.CrashClone(vfs.LoseUnsynced, nil)
		if aborted, err := r.reopenedOn(mem, mem).l.AbortedTransactions(0, 2); err != nil || len(aborted) > 0 {
			t.Errorf("the truncated abort is back: %v, %v", aborted, err)
		}
	}
}
