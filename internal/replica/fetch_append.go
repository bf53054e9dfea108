package replica

import (
	"sync"
	"time"

	"barnabas/internal/storage"
	"barnabas/internal/sys/semaphore"
)

// A fetcher serves many partitions, and none of them must wait for the disk on behalf of another.
// So an append that needs more than a write to the page cache runs on a goroutine of its own. Most
// end at once, and the fetcher gives them a moment. A partition whose append takes longer steps out
// of the fetch session, and comes back with its new position (invariant 19).
const (
	// appendGrace is how long the other partitions wait. Stepping out drains a pipeline, and the
	// way back waits for a fetch in flight, so it does not pay for less.
	appendGrace = 2 * time.Millisecond
	// sharedGrace applies instead if all partitions fsync each append, and would all step out.
	sharedGrace = 50 * time.Millisecond
	// plainRecently is how long after an append without a wait the fsyncs of transactions get no grace.
	// They come with every batch, and would add to the latency of topics that need none.
	plainRecently = time.Second
	// slowAppend is the duration after which a partition's next append is expected to wait too.
	slowAppend = 100 * time.Millisecond
	// maxSyncedAppends is how many appends of a lane are in progress.
	maxSyncedAppends = 16
)

// waitingAppends are the appends of a fetcher that run on other goroutines.
type waitingAppends struct {
	begun   []*waitingAppend // by the response being handled
	out     []*waitingAppend // their partitions have stepped out
	changed time.Time        // when a partition last stepped out or came back
	lanes   map[laneKey]*lane
	own     semaphore.Semaphore

	plainAt time.Time // when an append last needed no wait

	allSync   bool // every partition fsyncs each append
	allSyncAt time.Time
}

// A lane bounds the threads and memory of appends. There is one for each disk and kind of wait, so
// that a roll queues neither behind the first records of a large topic nor behind another disk.
type lane struct {
	slots    semaphore.Semaphore // holds a token for each write or fsync in progress
	outBytes int                 // of the appends in waitingAppends.out
}

type laneKey struct {
	dir  string
	wait storage.Wait
}

// waitingAppend is shared with its goroutine, which owns data and the results until it closes done.
type waitingAppend struct {
	c      *followed
	lane   *lane
	wait   storage.Wait
	buffer *[]byte // of data.set; nil if that is a part of the response
	data   partitionData
	done   chan struct{}

	at   position
	took time.Duration
	err  error
}

var appendBuffers = sync.Pool{New: func() any { return new([]byte) }}

// appendData appends a partition's records, or begins to. awaitAppends must follow.
func (f *fetcher) appendData(c *followed, d *partitionData) {
	if d.mayHaveMissed = c.mayHaveMissed(d.start); d.mayHaveMissed {
		f.beginAppend(c, d, storage.WaitForFsync)
		return
	}

	if len(d.set) == 0 {
		// A change of flush.messages leaves earlier records for positionOf to fsync.
		if c.p.log.CommitEnd() < c.p.log.EndOffset() {
			f.beginAppend(c, d, storage.WaitForFsync)
			return
		}

		at, err := c.p.appendFetched(c.epoch, d, f.waiting.ownSlot())
		f.appended(c, d, at, err)
		return
	}

	set, _ := wholeBatches(d.set) // the append reports an error
	wait := c.p.log.FollowerWait(set)
	if wait != storage.NoWait || c.slow {
		f.beginAppend(c, d, wait)
		return
	}

	began := time.Now()
	f.waiting.plainAt = began
	at, err := c.p.appendFetched(c.epoch, d, f.waiting.ownSlot())
	c.slow = time.Since(began) >= slowAppend
	f.appended(c, d, at, err)
}

func (f *fetcher) beginAppend(c *followed, d *partitionData, wait storage.Wait) {
	a := &waitingAppend{c: c, lane: f.waiting.lane(laneKey{c.p.log.Dir(), wait}), wait: wait, data: *d, done: make(chan struct{})}
	if a.lane.outBytes >= int(f.responseBudget()) {
		f.backOff(c) // the records are fetched again
		return
	}
	if !f.waiting.mayUseResponse() {
		a.buffer = appendBuffers.Get().(*[]byte)
		*a.buffer = append((*a.buffer)[:0], d.set...) // the next response overwrites d.set
		a.data.set = *a.buffer
	}
	c.appending = true
	f.waiting.begun = append(f.waiting.begun, a)
	f.m.work.Go(func() {
		began := time.Now()
		a.at, a.err = c.p.appendFetched(c.epoch, &a.data, a.lane.slots)
		a.took = time.Since(began)
		close(a.done)
		f.wakeUp()
	})
}

// mayUseResponse reports whether an append needs no copy of its records. If it steps out, it keeps the
// whole response in memory. That is rare under sharedGrace, and happens to one response at a time.
func (w *waitingAppends) mayUseResponse() bool { return w.allSync && len(w.out) == 0 }

// ownSlot is for an append on the fetcher's goroutine, which must not queue behind any lane.
func (w *waitingAppends) ownSlot() semaphore.Semaphore {
	if w.own == nil {
		w.own = semaphore.New(1)
	}
	return w.own
}

func (w *waitingAppends) lane(key laneKey) *lane {
	if w.lanes == nil {
		w.lanes = map[laneKey]*lane{}
	}
	if w.lanes[key] == nil {
		w.lanes[key] = &lane{slots: semaphore.New(maxSyncedAppends)}
	}
	return w.lanes[key]
}

// awaitAppends completes the appends that have begun, or has their partitions step out.
func (f *fetcher) awaitAppends() {
	w := &f.waiting
	if len(w.begun) == 0 {
		return
	}

	grace := time.NewTimer(f.grace())
	defer grace.Stop()
	expired := false
	responseInUse := false
	besidePlain := time.Since(w.plainAt) < plainRecently
	for _, a := range w.begun {
		yields := besidePlain && a.wait == storage.WaitForTransaction
		if !expired && !yields {
			select {
			case <-a.done:
			case <-grace.C:
				expired = true
			}
		}

		if a.finished() {
			f.completeAppend(a)
			continue
		}

		// The partition steps out of the session, so that the others need not wait for its disk (invariant 19).
		f.s.forget(a.c)
		responseInUse = responseInUse || a.buffer == nil
		a.lane.outBytes += len(a.data.set)
		w.out = append(w.out, a)
		w.changed = time.Now()
	}

	// An append without a buffer of its own still reads from the response, which the next one would overwrite.
	if responseInUse {
		f.conn.RetainResponse()
	}
	clear(w.begun)
	w.begun = w.begun[:0]
}

// grace returns how long awaitAppends waits. It visits the partitions at most once a second, and
// after some have joined.
func (f *fetcher) grace() time.Duration {
	w := &f.waiting
	if !w.allSyncAt.After(f.joined) || time.Since(w.allSyncAt) >= time.Second {
		w.allSync = f.allSyncEachAppend()
		w.allSyncAt = time.Now()
	}
	if w.allSync {
		return sharedGrace
	}
	return appendGrace
}

func (f *fetcher) allSyncEachAppend() bool {
	for _, t := range f.topics {
		for _, c := range t.parts {
			if !c.p.log.SyncsEachAppend() {
				return false
			}
		}
	}
	return true
}

func (a *waitingAppend) finished() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

func (f *fetcher) completeAppend(a *waitingAppend) {
	if a.buffer != nil {
		defer appendBuffers.Put(a.buffer)
	}
	if a.c.state == removed {
		return
	}
	a.c.appending = false
	a.c.slow = a.took >= slowAppend
	f.appended(a.c, &a.data, a.at, a.err)
}

// resumeAppended brings back the partitions whose appends have ended since they stepped out.
func (f *fetcher) resumeAppended() {
	w := &f.waiting
	still := w.out[:0]
	for _, a := range w.out {
		if !a.finished() {
			still = append(still, a)
			continue
		}
		a.lane.outBytes -= len(a.data.set)
		w.changed = time.Now()
		f.completeAppend(a)
		if a.c.state == fetching {
			f.ready(a.c)
		}
	}
	clear(w.out[len(still):])
	w.out = still
}

// limitWait bounds the wait of a fetch, which a partition that comes back has to sit out. The longer
// an append has taken, the less that adds to it.
func (w *waitingAppends) limitWait(limit time.Duration) time.Duration {
	if len(w.out) == 0 {
		return limit
	}
	return min(limit, max(appendGrace, time.Since(w.changed)/8))
}
