package storage

import (
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/redo"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/sys/vfs"
)

// Random operations run beside a redo file. A power loss comes before each call that changes the disk, and
// a second one during the recovery from it. A ledger knows what was acknowledged. A copy of each crashed disk
// also goes through one of the steps in redo_operator_test.go.

var (
	redoDirs       = []string{"/d", "/e"}
	redoPartitions = []wire.TopicPartition{{Topic: "plain"}, {Topic: "plain", Partition: 1}, {Topic: "plain", Partition: 2}, {Topic: "compacted"}}
)

//race:off tries a power loss at each step
func TestASampleOfPowerLossesBesideTheRedoFile(t *testing.T) { crashBesideRedo(t, 120, 12) }

//tier:release CI runs a sample
//race:off tries a power loss at each step
func TestAPowerLossAtEachCallBesideTheRedoFile(t *testing.T) { crashBesideRedo(t, 600, 1) }

// partitionLedger is what a partition's log must have after a crash, and what it may have.
type partitionLedger struct {
	id       wire.UUID
	acked    map[int64]string
	possible map[string]int64 // the offset of each value
	// reset is set if the latest operation has removed the log's end, which recovery may report as a loss.
	reset bool
}

func (p partitionLedger) clone() partitionLedger {
	return partitionLedger{p.id, maps.Clone(p.acked), maps.Clone(p.possible), p.reset}
}

type redoRun struct {
	t      *testing.T
	rng    *rand.Rand
	stride int
	clock  *clock
	topics map[string]*config.Topic
	disk   *vfs.Mem
	m      *Manager
	ledger map[wire.TopicPartition]*partitionLedger
	values int
	trace  []string

	olderCopy map[string][]byte // the files some operations ago
	step      string            // of the operator, while it is checked
	options   func(vfs.FS) Options

	// Some operations call the disk from several goroutines.
	mu struct {
		sync.Mutex
		crashes []*vfs.Mem // during the current operation
	}
	needed int // crashes after which a record existed only in the redo file
}

func crashBesideRedo(t *testing.T, operations, stride int) {
	r := &redoRun{t: t, rng: seed(t), stride: stride, clock: newClock(), disk: vfs.NewMem(), ledger: map[wire.TopicPartition]*partitionLedger{}}
	r.topics = map[string]*config.Topic{
		"plain":     topicConfig(t, "segment.bytes", "6000", "retention.ms", "-1", "file.delete.delay.ms", "0"),
		"compacted": topicConfig(t, "segment.bytes", "6000", "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0.01"),
	}
	defer func() {
		if t.Failed() {
			t.Log(strings.Join(r.trace[max(len(r.trace)-30, 0):], "\n"), "\nthen:", r.step)
		}
	}()
	r.prepareOptions()
	r.start()
	for _, tp := range redoPartitions {
		r.create(tp, wire.NewUUID())
	}
	r.mu.crashes = nil

	for range operations {
		before := map[wire.TopicPartition]partitionLedger{}
		for tp, p := range r.ledger {
			p.reset = false
			before[tp] = p.clone()
		}
		if r.rng.IntN(8) == 0 {
			r.olderCopy = filesIn(t, r.disk)
		}
		r.operate()
		crashes := r.mu.crashes
		r.mu.crashes = nil
		for _, disk := range crashes {
			r.intervene(disk.CrashClone(vfs.KillProcess, nil), before)
			r.recover(disk, before, true)
		}
		r.recover(r.disk.CrashClone(vfs.LoseUnsynced, nil), nil, true)
	}
	must(t, r.m.Close())
	if r.needed == 0 {
		t.Error("no record has ever depended on the redo file")
	}
}

// prepareOptions parses the broker's properties once, which costs more than a startup does.
func (r *redoRun) prepareOptions() {
	o := fsyncing(r.t, allTopics, nil, r.clock)
	o.Dirs, o.RedoBytes, o.MaxOpenFiles = redoDirs, redo.MinSize, 4
	o.Logger = slog.New(slog.DiscardHandler)
	o.Topic = func(name string) *config.Topic { return r.topics[name] }
	o.Assigned = func(tp wire.TopicPartition, id wire.UUID) bool { return id.IsZero() || id == r.ledger[tp].id }
	r.options = func(fsys vfs.FS) Options {
		o.FS = fsys
		return o
	}
}

// crashing returns a file system that passes a crash to each before one in so many changes.
func (r *redoRun) crashing(disk *vfs.Mem, oneIn int, each func(*vfs.Mem)) vfs.FS {
	rng := rand.New(rand.NewPCG(r.rng.Uint64(), 1))
	return vfs.NewFaulty(disk, func(op vfs.Op, _ string, _ int) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if op != vfs.OpRead && op != vfs.OpStat && op != vfs.OpReadDir && rng.IntN(oneIn) == 0 {
			kinds := []vfs.Crash{vfs.LoseUnsynced, vfs.ReorderRenames, vfs.ReorderRenames, vfs.KillProcess}
			each(disk.CrashClone(kinds[rng.IntN(len(kinds))], rng))
		}
		return nil
	})
}

func (r *redoRun) start() {
	r.m = open(r.t, r.options(r.crashing(r.disk, r.stride, func(crashed *vfs.Mem) { r.mu.crashes = append(r.mu.crashes, crashed) })))
	useRedo(r.m)
}

func (r *redoRun) create(tp wire.TopicPartition, id wire.UUID) {
	l, err := r.m.Create(tp, id, nil)
	must(r.t, err)
	l.SetReplicated(tp.Partition%2 == 0)
	r.ledger[tp] = &partitionLedger{id: id, acked: map[int64]string{}, possible: map[string]int64{}, reset: true}
}

func (r *redoRun) note(format string, args ...any) {
	r.trace = append(r.trace, fmt.Sprintf(format, args...))
}

func (r *redoRun) operate() {
	logs := r.m.Logs()
	l := logs[r.rng.IntN(len(logs))]
	p := r.ledger[l.tp]
	must(r.t, l.ready())

	switch choice := r.rng.IntN(40); {
	case choice < 24:
		r.append(logs)
	case choice < 28:
		to := l.HighWatermark() + r.rng.Int64N(l.EndOffset()-l.HighWatermark()+1)
		r.note("truncate %s to %d", l.tp, to)
		must(r.t, l.TruncateTo(to))
		p.reset = true
		maps.DeleteFunc(p.acked, func(offset int64, _ string) bool { return offset >= to })
		maps.DeleteFunc(p.possible, func(_ string, offset int64) bool { return offset >= to })
	case choice < 29 && !l.Config().Compact: // after a crash in this, the peers are asked for the gaps
		r.note("empty %s", l.tp)
		must(r.t, l.TruncateFullyAndStartAt(l.EndOffset()+1))
		*p = partitionLedger{id: p.id, acked: map[int64]string{}, possible: map[string]int64{}, reset: true}
	case choice < 33:
		r.cleanUp(l)
	case choice < 34:
		r.note("move %s", l.tp)
		must(r.t, r.m.Move(l.tp, map[string]string{"/d": "/e", "/e": "/d"}[l.Dir()]))
		r.m.runMove(r.m.moveOf(l.tp))
	case choice < 35:
		r.note("delete and create %s", l.tp)
		must(r.t, r.m.Delete(l.tp))
		must(r.t, r.m.SyncDeletions())
		must(r.t, r.m.Prefer(l.tp, l.Dir()))
		r.create(l.tp, []wire.UUID{p.id, wire.NewUUID()}[r.rng.IntN(2)])
	case choice < 38:
		r.note("make room")
		for _, d := range r.m.dirs {
			d.maintainRedo(nil)
		}
	case choice < 39:
		r.note("tick")
		r.m.Tick(r.clock.advance(redoEraseInterval))
		r.forgetRemoved(logs...)
	default:
		r.note("restart")
		must(r.t, r.m.Close())
		r.start()
	}
}

// append writes to some logs, and then commits them all at once.
func (r *redoRun) append(logs []*Log) {
	var committing sync.WaitGroup
	written := map[*Log]map[int64]string{}
	for _, l := range logs {
		written[l] = map[int64]string{}
		for range r.rng.IntN(3) {
			r.values++
			value, set := r.batch()
			info, err := l.Append(AppendRequest{Records: set, LogAppendTime: -1, DeferSync: true})
			must(r.t, err)
			r.ledger[l.tp].possible[value], written[l][info.FirstOffset] = info.FirstOffset, value
			r.note("append to %s at %d", l.tp, info.FirstOffset)
		}
	}
	for _, l := range logs {
		committing.Go(func() {
			if err := l.Commit(r.t.Context(), semaphore.New(1)); err != nil || l.CommitEnd() != l.EndOffset() {
				r.t.Errorf("%s: Commit = %v, with CommitEnd %d of %d", l.tp, err, l.CommitEnd(), l.EndOffset())
			}
		})
	}
	committing.Wait()
	for l, records := range written {
		maps.Copy(r.ledger[l.tp].acked, records)
	}
}

// batch returns a new value and its batch, whose size is a multiple of eight. Otherwise a sector could hold
// fewer of its bytes, whose loss looks like damage and is reported as such (see segment.CorruptBatch).
func (r *redoRun) batch() (value string, set []byte) {
	for value = fmt.Sprintf("<%d>%0*d", r.values, r.rng.IntN(900), 0); ; value += "0" {
		b := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
		b.Append(r.clock.Now().UnixMilli(), []byte{byte(r.values % 5)}, []byte(value))
		set, err := b.Build()
		must(r.t, err)
		if len(set)%8 == 0 {
			return value, set
		}
	}
}

// cleanUp compacts a log, or deletes its records with or without a trim.
func (r *redoRun) cleanUp(l *Log) {
	l.SetHighWatermark(l.EndOffset())
	now := r.clock.Now().UnixMilli()
	if r.rng.IntN(2) == 0 {
		_, err := l.rollForRetention(now, l.EndOffset())
		must(r.t, err)
	}

	if l.Config().Compact {
		r.note("compact %s", l.tp)
		cleanAll(r.t, r.m)
	} else {
		start := l.StartOffset() + r.rng.Int64N(l.EndOffset()-l.StartOffset()+2)
		start = min(start, l.EndOffset())
		limit := l.expiry(r.clock.Now())
		limit.trims = r.rng.IntN(2) == 0
		r.note("delete %s below %d, trimming: %t", l.tp, start, limit.trims)
		measureFree(l.dir(), 1<<30)
		must(r.t, l.RaiseStartOffset(start))
		must(r.t, l.retainWithin(limit, now))
	}
	r.forgetRemoved(l)
}

// forgetRemoved accepts what retention and compaction have removed from a running log.
func (r *redoRun) forgetRemoved(logs ...*Log) {
	for _, l := range logs {
		present := valuesOf(r.t, l)
		maps.DeleteFunc(r.ledger[l.tp].acked, func(offset int64, _ string) bool { return present[offset] == "" })
	}
}

func valuesOf(t testing.TB, l *Log) map[int64]string {
	t.Helper()
	values := map[int64]string{}
	for _, rec := range readAll(t, l, l.StartOffset(), l.EndOffset(), 1<<20) {
		values[rec.offset] = rec.value
	}
	return values
}

// recover starts a broker on a crashed disk, and checks it. before is the ledger at the start of the
// operation that the crash has interrupted, or nil. With again, the startup is interrupted too.
func (r *redoRun) recover(disk *vfs.Mem, before map[wire.TopicPartition]partitionLedger, again bool) {
	var second []*vfs.Mem
	var fsys vfs.FS = disk
	if again {
		fsys = r.crashing(disk, max(24, 8*r.stride), func(crashed *vfs.Mem) { second = append(second, crashed) })
	}
	sizes := segmentSizes(r.t, disk)
	o := r.options(fsys)
	survey, err := TakeSurvey(disk, o.Dirs, o.BootID)
	must(r.t, err)
	m := open(r.t, o)
	for name, size := range segmentSizes(r.t, disk) {
		if was, existed := sizes[name]; existed && size > was {
			r.needed++
		}
	}
	second = append(second, disk.CrashClone(vfs.LoseUnsynced, nil))

	for tp := range r.ledger {
		r.checkRecords(m, tp, before)
		r.checkReports(m, survey, tp, before)
	}
	crashes := slices.Clone(second)
	must(r.t, m.Close())
	for i := 0; again && i < len(crashes); i++ {
		r.recover(crashes[i], before, false)
	}
}

// ledgersAround returns a partition's ledger before and after the interrupted operation, if there is one.
func (r *redoRun) ledgersAround(tp wire.TopicPartition, interrupted map[wire.TopicPartition]partitionLedger) (before, after partitionLedger) {
	if before, found := interrupted[tp]; found {
		return before, *r.ledger[tp]
	}
	return *r.ledger[tp], *r.ledger[tp]
}

// promised returns the records that a partition must have whether or not that operation has taken effect.
func (r *redoRun) promised(tp wire.TopicPartition, interrupted map[wire.TopicPartition]partitionLedger) map[int64]string {
	before, after := r.ledgersAround(tp, interrupted)
	promised := maps.Clone(before.acked)
	maps.DeleteFunc(promised, func(offset int64, value string) bool { return after.acked[offset] != value })
	return promised
}

func (r *redoRun) checkRecords(m *Manager, tp wire.TopicPartition, interrupted map[wire.TopicPartition]partitionLedger) {
	r.t.Helper()
	present := map[int64]string{}
	if l, exists := m.Log(tp); exists {
		present = valuesOf(r.t, l)
	}

	for offset, value := range r.promised(tp, interrupted) {
		if present[offset] != value {
			r.t.Fatalf("%s: offset %d has %.10q, want %.10q", tp, offset, present[offset], value)
		}
	}
	before, after := r.ledgersAround(tp, interrupted)
	for offset, value := range present {
		wasAt, was := before.possible[value]
		isAt, is := after.possible[value]
		if !(was && wasAt == offset || is && isAt == offset) {
			r.t.Fatalf("%s: offset %d has %.10q, which was never there or was truncated", tp, offset, value)
		}
	}
}

// checkReports fails if a power loss alone has left a sign of loss, or a file for the operator.
func (r *redoRun) checkReports(m *Manager, survey Survey, tp wire.TopicPartition, interrupted map[wire.TopicPartition]partitionLedger) {
	r.t.Helper()
	if l, exists := m.Log(tp); exists {
		if _, vouched := survey.synced[l.Dir()]; survey.distrusted[l.Dir()] != "" && !vouched {
			r.t.Fatalf("%s is distrusted: %s", l.Dir(), survey.distrusted[l.Dir()])
		}
	}

	before, after := r.ledgersAround(tp, interrupted)
	if after.reset || len(before.acked) == 0 { // a log that was created again may not have its directory yet
		return
	}
	if loss := survey.Loss(m, tp, after.id); loss.MayBeAcknowledged() {
		r.t.Fatalf("%s: loss = %+v, want none", tp, loss)
	}
	for _, f := range m.HeldSetAside() {
		if f.Partition == tp {
			r.t.Fatalf("%s was set aside, want no such file", f.Path)
		}
	}
}

func segmentSizes(t testing.TB, fsys vfs.FS) map[string]int64 {
	sizes := map[string]int64{}
	for _, dir := range []string{"/d/", "/e/"} {
		partitions, _ := fsys.ReadDir(dir)
		for _, partition := range partitions {
			files, _ := fsys.ReadDir(dir + partition.Name()) // fails for what is no directory
			for _, file := range files {
				info, err := file.Info()
				must(t, err)
				if strings.HasSuffix(file.Name(), ".log") {
					sizes[dir+partition.Name()+"/"+file.Name()] = info.Size()
				}
			}
		}
	}
	return sizes
}
