package storage

import (
	"errors"
	"math"
	"sync"
	"syscall"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
)

// The cleaner compacts logs whose cleanup.policy has "compact": of each key it
// keeps the last record (Kafka's LogCleaner, LogCleanerManager and Cleaner). It
// copies the segments below the active one into new ones without the records
// that a later one supersedes, and swaps them in:
//
//	B.log.cleaned    being written; dropped by a start that finds it
//	B.log.swap       complete and synced; a start puts it in place of the
//	                 segments it was made from, unless a .cleaned file at or
//	                 below B says that the renames had not all been done
//	B.log            the new segment; the old ones are *.deleted
//
// Copying takes no lock. What changes the segments meanwhile (truncation,
// retention, the end of the log) makes the copy worthless; it is then dropped.
type cleaner struct {
	m    *Manager
	pace *pace // of all threads together, reading and writing

	// mu guards the choice of logs and the number of threads; a leaf.
	mu struct {
		sync.Mutex
		busy    map[*Log]bool
		aside   map[*Log]time.Time // could not be cleaned; until when it is left alone, zero: for good
		threads int                // that run
		changed chan struct{}      // closed when there are other settings

		lastRun  time.Time // of dirtiest
		maxDirty float64   // the largest ratio that it saw
	}
}

func newCleaner(m *Manager) *cleaner {
	k := &cleaner{m: m, pace: newPace(math.MaxInt64)}
	k.mu.busy, k.mu.aside, k.mu.changed = map[*Log]bool{}, map[*Log]time.Time{}, make(chan struct{})
	return k
}

// cleanRetry is for how long a log is left alone where the system refused to read
// or write (a full disk, too many open files), which may pass.
const cleanRetry = time.Minute

// errMoved: the log was truncated, deleted or closed under the cleaner.
var errMoved = errors.New("log changed during compaction")

// configure puts the broker's settings in force, and begins the threads that it
// asks for; they end when there are too many, or the manager stops.
func (k *cleaner) configure(b *config.Broker) {
	rate := int64(math.MaxInt64)
	if most := b.Float64("log.cleaner.io.max.bytes.per.second"); most > 0 && most < 1<<62 { // -1 is no limit to Kafka either
		rate = max(int64(most), 1)
	}
	k.pace.set(rate)
	if k.m.o.Manual || !b.Bool("log.cleaner.enable") {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for ; k.mu.threads < b.Int("log.cleaner.threads"); k.mu.threads++ {
		k.m.wg.Go(k.work)
	}
	close(k.mu.changed)
	k.mu.changed = make(chan struct{})
}

func (k *cleaner) work() {
	run := newCleanerRun(k)
	for {
		changed, ok := k.stays()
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

// stays tells a thread whether it is still wanted, and gives it the channel that
// ends its rest.
func (k *cleaner) stays() (changed <-chan struct{}, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.mu.threads > k.m.config.Load().Int("log.cleaner.threads") {
		k.mu.threads--
		return nil, false
	}
	return k.mu.changed, true
}

// once cleans the log that needs it most; false when none does.
func (k *cleaner) once(run *cleanerRun, now time.Time) bool {
	job, ok := k.choose(now)
	if !ok {
		return false
	}
	l, err := job.log, errStale
	if k.m.o.ConfirmConfig() && l.config.Load() == job.config && job.config.Compact {
		err = run.clean(job, now.UnixMilli())
	}
	k.mu.Lock()
	delete(k.mu.busy, l)
	bad := err != nil && !errors.Is(err, errMoved) && !errors.Is(err, ErrClosed) && !errors.Is(err, errStale)
	var refused syscall.Errno
	var until time.Time
	if errors.As(err, &refused) {
		until = now.Add(cleanRetry)
	}
	if bad {
		k.mu.aside[l] = until
	}
	k.mu.Unlock()
	switch {
	case !bad:
	case until.IsZero():
		l.dir().log.Error("compaction failed; partition is uncleanable until restart", "partition", l.tp.String(), "err", err)
	default:
		l.dir().log.Error("compaction failed; will retry", "partition", l.tp.String(), "retry_in", cleanRetry, "err", err)
	}
	return err == nil || bad
}

// forget drops what is known of a log that was deleted.
func (k *cleaner) forget(l *Log) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.mu.aside, l)
}

// skips tells whether a log is being cleaned or was set aside.
func (k *cleaner) skips(l *Log, now time.Time) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if until, ok := k.mu.aside[l]; ok && (until.IsZero() || now.Before(until)) {
		return true
	}
	delete(k.mu.aside, l)
	return k.mu.busy[l]
}

// choose gives the caller the log that needs cleaning most.
func (k *cleaner) choose(now time.Time) (job cleaning, ok bool) {
	for taken := true; taken; { // another thread was first: it is skipped now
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

// dirtiest finds the log with the largest share of records not cleaned yet, among
// those beyond min.cleanable.dirty.ratio or overdue by max.compaction.lag.ms.
func (k *cleaner) dirtiest(now time.Time) (best cleaning, found bool) {
	var maxDirty float64
	for _, l := range k.m.Logs() {
		if !l.config.Load().Compact || !l.dir().online() || l.dir().scarce.Load() || l.move.Load() != nil {
			continue
		}
		if k.skips(l, now) || k.m.o.Orphaned(l) {
			continue
		}
		if l.state.Load() == unloaded && !l.mayBeCleaned() {
			continue
		}
		k.releaseTombstones(l, now)
		job, ok := l.cleanable(now.UnixMilli())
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

// mayBeCleaned tells whether a log that is not loaded has a segment, other than its
// last, that was not cleaned: one that nobody uses is not loaded to find that out.
func (l *Log) mayBeCleaned() bool {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.state.Load() != unloaded {
		return true
	}
	entries, err := l.dir().fs.ReadDir(l.folder())
	if err != nil {
		return true // who loads it says why
	}
	var bases []int64
	for _, e := range entries {
		if base, ok := parseOffsetName(e.Name(), logSuffix); ok {
			bases = append(bases, base)
		}
	}
	return len(bases) > 1 && bases[len(bases)-1] > l.cleaned.Load()
}

// cleaning is a log to clean.
type cleaning struct {
	log        *Log
	config     *config.Topic // the basis of this plan
	segments   []*segment    // all but the active one
	next       int64         // where the active one begins
	changes    uint64        // Log.changes at the time
	firstDirty int64         // below it the log was cleaned before
	limit      int64         // the segments from this base on may not be cleaned yet
	ratio      float64
}

// cleanable tells whether the log should be cleaned, and up to where it may be:
// below the last stable offset, the active segment, and records younger than
// min.compaction.lag.ms.
func (l *Log) cleanable(now int64) (cleaning, bool) {
	if l.ready() != nil {
		return cleaning{}, false
	}
	c := l.config.Load()
	job := cleaning{log: l, config: c, changes: l.changes.Load()}
	segs := *l.segments.Load()
	job.segments, job.next = segs[:len(segs)-1], segs[len(segs)-1].base
	job.firstDirty = l.cleaned.Load()
	if start := l.start.Load(); job.firstDirty < start || job.firstDirty > l.tail.end.Load() {
		job.firstDirty = start
	}
	job.limit = job.next
	if stable := l.LastStableOffset(); stable < job.next { // the segment that has it waits as a whole
		job.limit = segs[max(floorSegment(segs, stable), 0)].base
	}
	dirty := job.segments[min(max(floorSegment(job.segments, job.firstDirty), 0), len(job.segments)):]
	if c.MinCompactionLagMs > 0 {
		for _, s := range dirty {
			if largest, err := s.largest(l.dir().fs); err != nil || largest > now-c.MinCompactionLagMs {
				job.limit = min(job.limit, s.base)
				break
			}
		}
	}
	var clean, cleanable int64
	for _, s := range job.segments {
		if s.base < job.firstDirty {
			clean += s.size.Load()
		}
	}
	overdue := false
	for _, s := range dirty {
		if s.base < job.limit && job.firstDirty < job.limit {
			cleanable += s.size.Load()
			overdue = overdue || s.overdue(c.MaxCompactionLagMs, now)
		}
	}
	if cleanable == 0 {
		return job, false
	}
	job.ratio = float64(cleanable) / float64(clean+cleanable)
	return job, overdue || job.ratio > c.MinCleanableDirtyRatio
}

// overdue tells whether the segment's first batch is older than
// max.compaction.lag.ms.
func (s *segment) overdue(lag, now int64) bool {
	if lag == math.MaxInt64 {
		return false
	}
	ref, err := s.file.acquire()
	if err != nil {
		return false
	}
	defer ref.release()
	buf := lookupBuffers.Get().(*[]byte)
	defer lookupBuffers.Put(buf)
	sc := scan(ref.file, 0, s.size.Load(), *buf)
	ok, err := sc.step()
	return ok && err == nil && sc.header.MaxTimestamp() > 0 && now-sc.header.MaxTimestamp() > lag
}

// saveCleaned writes cleaner-offset-checkpoint: up to where logs were cleaned.
func (d *logDir) saveCleaned(durable bool) error {
	return d.save(&d.cleaned, durable, func(l *Log) (int64, bool) {
		at := l.cleaned.Load()
		return at, at >= 0
	})
}

// cleanedBefore takes over what cleaner-offset-checkpoint says.
func cleanedBefore(found map[wire.TopicPartition]int64, tp wire.TopicPartition) int64 {
	if at, ok := found[tp]; ok {
		return at
	}
	return -1
}
