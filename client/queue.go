package client

import (
	"container/list"
	"context"
	"errors"
	"sync"
	"time"
)

// ErrQueueFull is returned for a record that could not be queued within the WhenFull
// timeout (kafka.common.QueueFullException).
var ErrQueueFull = errors.New("client: the producer's queue is full")

// ErrClosed is the error of calls on a producer or consumer that was closed, and
// of records that Close could not send in time.
var ErrClosed = errors.New("client: closed")

// queueLimiter bounds the records and bytes that a producer holds.
// Blocked senders are admitted in FIFO order. Acknowledgements arrive in bursts, so
// waiters are admitted once a quarter of the capacity is free, or after a tick if any
// is. A sender then runs for a while instead of waking for each record.
//
// It also recycles inFlightRecords. They are reused in record order, so that memory is
// accessed sequentially and the CPU can prefetch it.
//
// mu guards all mutable state and is held only briefly.
type queueLimiter struct {
	maxRecords int
	full       func()          // called while a sender waits; may be nil
	closed     <-chan struct{} // ends every wait
	// exempt reports whether the caller is the goroutine that frees capacity, and so would wait
	// for itself. It may be nil.
	exempt func() bool

	mu struct {
		sync.Mutex
		maxBytes       int
		records, bytes int
		waiters        list.List         // of *waiter
		idle, back     []*inFlightRecord // idle[used:] are free; back replaces idle when it runs out
		used           int
	}
}

// maxIdle limits the recycled records of an empty queue to a few megabytes.
const maxIdle = 1 << 14

// tick is the longest that capacity stays unused while a sender waits.
const tick = time.Millisecond

// ticksPerFull is how often a waiting sender calls full again. The first call misses the records
// that still wait for their topic's metadata.
const ticksPerFull = 100

type waiter struct {
	bytes    int
	admitted chan struct{} // closed on admission
}

func newQueueLimiter(maxRecords, maxBytes int, closed <-chan struct{}) *queueLimiter {
	q := &queueLimiter{maxRecords: maxRecords, closed: closed}
	q.mu.maxBytes = maxBytes
	return q
}

// capacity returns the limit in bytes.
func (q *queueLimiter) capacity() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.maxBytes
}

func (q *queueLimiter) setMaxBytes(bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.maxBytes = bytes
}

func (q *queueLimiter) fitsLocked(bytes int) bool {
	return q.mu.records == 0 || (q.mu.records < q.maxRecords && q.mu.bytes+bytes <= q.mu.maxBytes)
}

// acquire reserves capacity for a record. If the queue is full, it waits indefinitely
// (limit < 0), up to limit, or not at all (0). s is a zeroed recycled record, or nil.
func (q *queueLimiter) acquire(ctx context.Context, bytes int, limit time.Duration) (s *inFlightRecord, waited bool, err error) {
	q.mu.Lock()
	if q.mu.waiters.Len() == 0 && q.fitsLocked(bytes) {
		q.mu.records++
		q.mu.bytes += bytes
		if q.mu.used == len(q.mu.idle) {
			q.mu.idle, q.mu.back, q.mu.used = q.mu.back, q.mu.idle[:0], 0
		}
		if q.mu.used < len(q.mu.idle) {
			s, q.mu.idle[q.mu.used] = q.mu.idle[q.mu.used], nil
			q.mu.used++
		}
		q.mu.Unlock()
		return s, false, nil
	}
	if limit == 0 {
		q.mu.Unlock()
		return nil, false, ErrQueueFull
	}
	w := &waiter{bytes, make(chan struct{})}
	place := q.mu.waiters.PushBack(w)
	q.mu.Unlock()
	if q.full != nil {
		q.full()
	}

	var late <-chan time.Time
	if limit > 0 {
		timer := time.NewTimer(limit)
		defer timer.Stop()
		late = timer.C
	}
	look := time.NewTicker(tick)
	defer look.Stop()
	for ticks := 1; err == nil; ticks++ {
		select {
		case <-w.admitted:
			return nil, true, nil
		case <-look.C:
			// exempt is slow, so only a sender that has waited asks, and only once.
			force := ticks == 1 && q.exempt != nil && q.exempt()
			q.mu.Lock()
			q.admitLocked()
			if force && !isClosed(w.admitted) {
				q.admitOneLocked(place)
			}
			q.mu.Unlock()
			if q.full != nil && ticks%ticksPerFull == 0 {
				q.full()
			}
		case <-q.closed:
			err = ErrClosed
		case <-late:
			err = ErrQueueFull
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	select {
	case <-w.admitted: // admitted concurrently
		return nil, true, nil
	default:
	}
	q.mu.waiters.Remove(place)
	q.admitLocked() // the next in line may be smaller
	return nil, true, err
}

// complete is release for the records of reports. It recycles those that were sent.
func (q *queueLimiter) complete(reports []report) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range reports {
		r := &reports[i]
		if r.spare != nil && len(q.mu.back) < maxIdle {
			q.mu.back = append(q.mu.back, r.spare)
		}
		if r.frees {
			q.releaseLocked(r.size)
		}
	}
}

// release frees the capacity of a record.
func (q *queueLimiter) release(bytes int) {
	q.mu.Lock()
	q.releaseLocked(bytes)
	q.mu.Unlock()
}

func (q *queueLimiter) releaseLocked(bytes int) {
	q.mu.records--
	q.mu.bytes -= bytes
	if q.mu.waiters.Len() > 0 && q.maxRecords-q.mu.records > q.maxRecords/4 && q.mu.maxBytes-q.mu.bytes > q.mu.maxBytes/4 {
		q.admitLocked()
	}
}

func (q *queueLimiter) admitLocked() {
	for front := q.mu.waiters.Front(); front != nil; front = q.mu.waiters.Front() {
		w := front.Value.(*waiter)
		if !q.fitsLocked(w.bytes) {
			return
		}
		q.admitOneLocked(front)
	}
}

func (q *queueLimiter) admitOneLocked(place *list.Element) {
	w := q.mu.waiters.Remove(place).(*waiter)
	q.mu.records++
	q.mu.bytes += w.bytes
	close(w.admitted)
}

func (q *queueLimiter) used() (records, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.records, q.mu.bytes
}
