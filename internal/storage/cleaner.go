package storage

import (
	"errors"
	"math"
	"sync"
	"syscall"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/throttle"
)

// cleaner compacts logs whose cleanup.policy includes "compact", keeping the last
// record of each key (Kafka's LogCleaner, LogCleanerManager and Cleaner). It copies
// inactive segments without their superseded records and swaps the copies in:
//
//	B.log.cleaned    being written; removed at startup
//	B.log.swap       complete and synced; at startup it replaces its source
//	                 segments, unless a .cleaned file at or below B shows that
//	                 the renames were incomplete
//	B.log            the new segment; the old ones are *.deleted
//
// Copying takes no lock. If truncation, retention or closing the log changes the
// segments meanwhile, the copy is discarded.
type cleaner struct {
	m    *Manager
	pace *throttle.Pace // shared by all threads, for reads and writes

	// mu guards the choice of logs and the number of threads; a leaf.
	mu struct {
		sync.Mutex
		busy        map[*Log]bool
		uncleanable map[*Log]time.Time // when to retry after a failure; zero means never
		threads     int                // running
		changed     chan struct{}      // closed when the configuration changes

		lastRun  time.Time // of dirtiest
		maxDirty float64   // the largest dirty ratio it saw
	}
}

func newCleaner(m *Manager) *cleaner {
	k := &cleaner{m: m, pace: throttle.NewPace(math.MaxInt64)}
	k.mu.busy, k.mu.uncleanable, k.mu.changed = map[*Log]bool{}, map[*Log]time.Time{}, make(chan struct{})
	return k
}

// cleanRetry is the backoff after a system error that may be transient, such as a full
// disk or too many open files.
const cleanRetry = time.Minute

// errAborted means that the log was truncated, deleted or closed during a compaction
// or move.
var errAborted = errors.New("log changed during compaction")

// configure applies the broker's settings and starts missing threads. Threads exit
// when there are too many or the manager closes.
func (k *cleaner) configure(b *config.Broker) {
	rate := int64(math.MaxInt64)
	if most := b.Float64("log.cleaner.io.max.bytes.per.second"); most > 0 && most < 1<<62 { // Kafka also treats -1 as unlimited
		rate = max(int64(most), 1)
	}
	k.pace.Set(rate)
	if k.m.o.Manual || !b.Bool("log.cleaner.enable") {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for ; k.mu.threads < k.m.cleanerThreads(b); k.mu.threads++ {
		k.m.wg.Go(k.work)
	}
	close(k.mu.changed)
	k.mu.changed = make(chan struct{})
}

func (k *cleaner) work() {
	run := newCleanerRun(k)
	for {
		changed, ok := k.keepRunning()
		if !ok {
			return
		}
		if k.once(run, k.m.o.Now()) {
			continue
		}
		select {
		case <-k.m.stop:
			return
		case <-changed:
		case <-time.After(max(k.m.config.Load().Duration("log.cleaner.backoff.ms"), time.Millisecond)):
		}
	}
}

// keepRunning reports whether the calling thread is still needed, and returns the
// channel that interrupts its backoff.
func (k *cleaner) keepRunning() (changed <-chan struct{}, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.mu.threads > k.m.cleanerThreads(k.m.config.Load()) {
		k.mu.threads--
		return nil, false
	}
	return k.mu.changed, true
}

// once compacts the dirtiest log. It returns false if none needs it.
func (k *cleaner) once(run *cleanerRun, now time.Time) bool {
	job, ok := k.choose(now)
	if !ok {
		return false
	}

	l, err := job.log, errAborted
	if (k.m.mayUseStaleConfig(l.dir(), now) || k.m.confirmConfig()) && l.config.Load() == job.config && job.config.Compact {
		err = run.clean(job, now.UnixMilli())
		l.inspectAfter(err, -1)
	}

	k.mu.Lock()
	delete(k.mu.busy, l)
	bad := err != nil && !errors.Is(err, errAborted) && !errors.Is(err, ErrClosed) && !errors.Is(err, segment.ErrStale)

	// A system error may be transient, so the log is tried again later. After any other failure it is skipped
	// until it is repaired or the broker restarts.
	var until time.Time
	if _, ok := errors.AsType[syscall.Errno](err); ok {
		until = now.Add(cleanRetry)
	}
	if bad {
		k.mu.uncleanable[l] = until
	}
	k.mu.Unlock()

	switch {
	case errors.Is(err, segment.ErrStale): // or it would stay the dirtiest log, and no other would be compacted
		k.m.recheckRemoved(l)
	case !bad:
	case until.IsZero():
		l.dir().log.Error("compaction failed; partition is uncleanable until it is repaired or the broker restarts", "partition", l.tp.String(), "err", err)
	default:
		l.dir().log.Error("compaction failed; will retry", "partition", l.tp.String(), "retry_in", cleanRetry, "err", err)
	}
	return err == nil || bad
}

// forget drops the state of a deleted log.
func (k *cleaner) forget(l *Log) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.mu.uncleanable, l)
}

// skips reports whether a log is being compacted or is marked uncleanable.
func (k *cleaner) skips(l *Log, now time.Time) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if until, ok := k.mu.uncleanable[l]; ok && (until.IsZero() || now.Before(until)) {
		return true
	}
	delete(k.mu.uncleanable, l)
	return k.mu.busy[l]
}

// choose claims the dirtiest log for the caller.
func (k *cleaner) choose(now time.Time) (job cleaning, ok bool) {
	for taken := true; taken; { // retry if another thread claimed it first
		if job, ok = k.dirtiest(now); !ok {
			return job, false
		}
		k.mu.Lock()
		taken = k.mu.busy[job.log]
		k.mu.busy[job.log] = true
		k.mu.Unlock()
	}
	return job, true
}

// dirtiest returns the log with the largest dirty ratio among those above
// min.cleanable.dirty.ratio, overdue by max.compaction.lag.ms, or left unfinished by a pass.
func (k *cleaner) dirtiest(now time.Time) (best cleaning, found bool) {
	var maxDirty float64
	for _, l := range k.m.Logs() {
		if !l.config.Load().Compact || !l.dir().Online() || l.dir().space.Scarce() || l.move.Load() != nil {
			continue
		}
		if k.skips(l, now) || k.m.o.Orphaned(l) {
			continue
		}
		if l.config.Load().MinCompactionLagMs > 0 && !l.LowOnSpace() && !k.m.o.Retention.TrustsClock(now) {
			continue
		}
		if l.state.Load() == unloaded && !l.mayBeCleaned() {
			continue
		}

		k.releaseTombstones(l, now)
		job, ok := l.cleanable(now.UnixMilli())
		if job.stale {
			k.m.recheckRemoved(l)
		}
		maxDirty = max(maxDirty, job.ratio)
		if ok && (!found || job.ratio > best.ratio) {
			best, found = job, true
		}
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.lastRun, k.mu.maxDirty = now, maxDirty
	return best, found
}

// mayBeCleaned reports whether an unloaded log has a dirty inactive segment, so that
// idle logs are not loaded to find out.
func (l *Log) mayBeCleaned() bool {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.state.Load() != unloaded {
		return true
	}
	entries, err := l.files().List()
	if err != nil {
		return true // loading reports the error
	}
	var bases []int64
	for _, e := range entries {
		if base, ok := layout.ParseOffsetName(e.Name(), layout.LogSuffix); ok {
			bases = append(bases, base)
		}
	}
	return len(bases) > 1 && bases[len(bases)-1] > l.cleaned.Load()
}

// cleaning is the plan for one compaction pass.
type cleaning struct {
	log        *Log
	config     *config.Topic      // the basis of this plan
	segments   []*segment.Segment // all but the active one
	next       int64              // base offset of the active segment
	changes    uint64             // Log.changes at the time
	firstDirty int64              // the log is already compacted below this offset
	limit      int64              // segments from this base offset on are not cleanable yet
	ratio      float64
	stale      bool // limit is a segment whose files are gone
	expiry     bool // the pass is for Log.expiryDue, and needs no dirty records
}

// cleanable reports whether the log should be compacted, and how far it may be: below
// the last stable offset, the active segment, and records younger than
// min.compaction.lag.ms.
func (l *Log) cleanable(now int64) (cleaning, bool) {
	if l.ready() != nil || l.Damaged() {
		return cleaning{}, false
	}

	c := l.config.Load()
	job := cleaning{log: l, config: c, changes: l.changes.Load()}
	segs := l.segments.All()
	job.segments, job.next = segs[:len(segs)-1], segs[len(segs)-1].Base

	// If the log was never compacted, or the cleaner's checkpoint lies outside it, all of it is dirty.
	job.firstDirty = l.cleaned.Load()
	if start := l.segments.Start(); job.firstDirty < start || job.firstDirty > l.segments.End() {
		job.firstDirty = start
	}

	// A record at or above the last stable offset may still be aborted or truncated, so it must not cause
	// the removal of an earlier one. A hold or Options.CompactionLimit can lower that bound further.
	job.limit = job.next
	if stable := l.heldStable(l.LastStableOffset()); stable < job.next { // exclude the whole segment that contains it
		job.limit = segs[max(segment.Floor(segs, stable), 0)].Base
	}

	dirty := job.segments[min(max(segment.Floor(job.segments, job.firstDirty), 0), len(job.segments)):]
	if c.MinCompactionLagMs > 0 {
		for _, s := range dirty {
			if largest, err := s.Largest(l.dir().FS()); err != nil || largest > now-c.MinCompactionLagMs {
				job.limit, job.stale = min(job.limit, s.Base), err == segment.ErrStale
				break
			}
		}
	}

	var clean, cleanable int64
	for _, s := range job.segments {
		if s.Base < job.firstDirty {
			clean += s.Size.Load()
		}
	}
	var overdue, unfinished bool
	for _, s := range dirty {
		if max(s.Base, job.firstDirty) >= job.limit {
			break
		}
		cleanable += s.Size.Load()
		overdue = overdue || s.Overdue(c.MaxCompactionLagMs, now)
		if s.Base < job.firstDirty {
			clean -= s.Size.Load() // a segment that is partly dirty counts as dirty
			// A pass ends within a segment if its offset map is full. The log had qualified for more.
			unfinished = job.firstDirty == l.cleaned.Load()
		}
	}

	// Expired tombstones that an earlier pass had to keep get a pass even if no record is dirty. They would
	// otherwise stay for as long as nothing is appended.
	if job.expiry = l.expiryDue.Load() && clean+cleanable > 0 && job.firstDirty <= job.limit; job.expiry {
		job.ratio = 1 // or busy logs would always come first
		return job, true
	}

	if cleanable == 0 {
		return job, false
	}
	job.ratio = float64(cleanable) / float64(clean+cleanable)
	return job, overdue || unfinished || job.ratio > c.MinCleanableDirtyRatio
}

// saveCleaned writes cleaner-offset-checkpoint.
func (d *logDir) saveCleaned(durable bool) error {
	return d.save(&d.cleaned, durable, func(l *Log) (int64, bool) {
		at := l.cleaned.Load()
		return at, at >= 0
	})
}

// cleanedBefore returns a partition's entry of cleaner-offset-checkpoint, or -1.
func cleanedBefore(found map[wire.TopicPartition]int64, tp wire.TopicPartition) int64 {
	if at, ok := found[tp]; ok {
		return at
	}
	return -1
}

// The parts of the memory limit that the cleaner's offset maps may take. While a map grows,
// it needs half as much again.
const (
	defaultMapShare = config.OffsetMapShare
	largestMapShare = 3
)

// offsetMapBytes returns the memory for the offset maps of log.cleaner.threads. A smaller map
// only costs more passes, whereas a map that does not fit ends the process at every restart.
func (m *Manager) offsetMapBytes(b *config.Broker) int64 {
	const key = "log.cleaner.dedupe.buffer.size"
	wanted := b.Int64(key)
	if m.o.MemoryLimit <= 0 {
		return wanted
	}
	if !b.IsSet(key) {
		return min(wanted, m.o.MemoryLimit/defaultMapShare)
	}
	most := m.o.MemoryLimit / largestMapShare
	if wanted > most {
		m.o.Logger.Warn("log.cleaner.dedupe.buffer.size exceeds a third of the memory limit; using that third",
			"configured_bytes", wanted, "used_bytes", most)
	}
	return min(wanted, most)
}

func (m *Manager) cleanerThreads(b *config.Broker) int {
	return b.CleanerThreads(config.Machine{Cores: m.o.Cores, MemoryLimit: m.o.MemoryLimit})
}

// CompactionDelay is why a log has records that are older than max.compaction.lag.ms and not compacted.
type CompactionDelay int8

// The delays.
const (
	NotDelayed CompactionDelay = iota
	CleanerDisabled
	InActiveSegment // which only an append rolls
	BehindOpenTransaction
	CleanerBehind // it is busy, has failed on the log, or lacks disk space
)

// CompactionDelay reports whether a log is past its max.compaction.lag.ms. A log that is not
// loaded counts as on time, so that idle logs stay closed.
func (m *Manager) CompactionDelay(l *Log, now time.Time) CompactionDelay {
	c, b := l.config.Load(), m.config.Load()
	bounded := c.Compact && c.MaxCompactionLagMs < math.MaxInt64/2
	if !bounded || l.state.Load() != loaded || !l.dir().Online() {
		return NotDelayed
	}
	// The cleaner looks only this often, so a shorter delay is how it normally works.
	lag := c.MaxCompactionLagMs + min(b.Int64("log.cleaner.backoff.ms"), math.MaxInt64/2)
	segments := l.segments.All()
	oldest := max(segment.Floor(segments, max(l.cleaned.Load(), l.segments.Start())), 0)
	switch {
	case !segments[oldest].Overdue(lag, now.UnixMilli()):
		return NotDelayed
	case !b.Bool("log.cleaner.enable"):
		return CleanerDisabled
	case oldest == len(segments)-1:
		return InActiveSegment
	case l.UnstableRecords() > 0 && l.LastStableOffset() < segments[oldest+1].Base:
		return BehindOpenTransaction
	}
	return CleanerBehind
}

// CleanerStats is the state of compaction.
type CleanerStats struct {
	// SinceLastRun is the time since a thread last looked for a log to compact,
	// and MaxDirtyPercent the largest dirty share that it saw.
	SinceLastRun    time.Duration
	MaxDirtyPercent int
	Uncleanable     []Uncleanable // for each log directory
}

// Uncleanable counts the partitions whose compaction failed, and their dirty bytes.
type Uncleanable struct {
	Dir               string
	Partitions, Bytes int64
}

// CleanerStats returns false if the cleaner has never run.
func (m *Manager) CleanerStats() (CleanerStats, bool) {
	k := m.cleaner
	k.mu.Lock()
	defer k.mu.Unlock()
	s := CleanerStats{SinceLastRun: m.o.Now().Sub(k.mu.lastRun), MaxDirtyPercent: int(100 * k.mu.maxDirty)}
	for _, d := range m.dirs {
		u := Uncleanable{Dir: d.Path()}
		for l := range k.mu.uncleanable {
			if l.dir() == d {
				u.Partitions++
				u.Bytes += l.dirtyBytes()
			}
		}
		s.Uncleanable = append(s.Uncleanable, u)
	}
	return s, !k.mu.lastRun.IsZero()
}

// dirtyBytes is the size of a loaded log's inactive segments that await compaction.
func (l *Log) dirtyBytes() (n int64) {
	segments := l.segments.All()
	for i := 1; i < len(segments); i++ {
		if segments[i].Base > l.cleaned.Load() {
			n += segments[i-1].Size.Load()
		}
	}
	return n
}
