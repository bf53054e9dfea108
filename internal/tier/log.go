package tier

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/sys/wakeup"
	"barnabas/internal/tier/catalog"
)

// Log is a replica of a tiered partition. Only the leader serves remote records.
type Log struct {
	m     *Manager
	p     *replica.Partition
	local *storage.Log

	state   atomic.Pointer[state] // nil until the catalog was read; stored under writing
	writing semaphore.Semaphore
	due     wakeup.Signal // starts the task's next round
	closed  wakeup.Signal // has a round that is uploading look for further segments
	changed atomic.Bool   // it is in Manager.changed
	taskErr atomic.Pointer[error]
	// compared is set once the log has had another leader, or was found to agree with the catalog.
	compared atomic.Bool

	committedEpoch int32 // the leader epoch of the last commit, or -1; guarded by writing
	// truncations rises under writing when [Log.TruncateCopy] ends. What was read from the log before is void.
	truncations atomic.Int64

	mu struct {
		sync.Mutex
		endRound    context.CancelFunc
		behindSince [len(transferNames)]time.Time // of the oldest round that has left a segment to transfer
		failedRead  failedRead
		// A follower wants to delete up to its leader's local start, and has checked up to deletable.
		wanted, deletable int64
		copy              copyState
	}

	// These belong to the task.
	config *config.Topic // at the last refresh; tiering may have been off in between
	purged *state        // the objects that it no longer lists are deleted
	swept  time.Time     // zero if a sweep is due; the uploads own it while they run
	sweeps int           // that have finished
	freed  int64         // the local start offset at the last freeCopied

	// These belong to the task's uploads.
	found  time.Time     // when segments were last found to be due
	filled time.Duration // since the time before

	// These belong to Manager.watchClosed.
	checked   progress
	announced int64 // the end of the last segment for which it has woken the task
}

// state is an immutable version of the catalog.
type state struct {
	catalog.Catalog
	topic   registration
	prefix  string        // of the partition's objects
	version string        // "" if the store has no catalog
	view    *replica.View // in which it was read
	read    bool          // from the store; otherwise only ZooKeeper says that it is empty
	owned   bool          // it agrees with the local log, and has the epoch of view

	truncations int64 // of the Log, when it was read
}

func newLog(m *Manager, p *replica.Partition) *Log {
	l := &Log{m: m, p: p, local: p.Log(), writing: semaphore.New(1), due: wakeup.NewSignal(), committedEpoch: -1}
	l.closed = wakeup.NewSignal()
	l.mu.endRound = func() {}
	return l
}

func (l *Log) leads() bool { return l.p.View().Role == replica.Leader }

// Wake has waiting fetches read again.
func (l *Log) Wake() { l.p.StartMoved() }

// ledSince reports whether this broker has kept the Leader role ever since it read s. Another broker may
// still have led, and changed the catalog, in an epoch that this one never heard of.
func (s *state) ledSince(v *replica.View) bool {
	leads := s != nil && v.Role == replica.Leader
	return leads && s.view.Role == replica.Leader && s.view.LeaderSince == v.LeaderSince
}

// current returns a catalog that this broker has read since it took the Leader role. After a skipped epoch,
// it may lack another leader's changes until the task has read it again, which it does in each new epoch.
func (l *Log) current() (*state, error) {
	if s := l.state.Load(); s.ledSince(l.p.View()) {
		return s, nil
	}
	if !l.leads() {
		return nil, wire.NotLeaderOrFollower
	}
	if err := l.taskErr.Load(); err != nil {
		return nil, fmt.Errorf("the catalog is unavailable: %v", *err) // its cause must not choose the error code
	}
	return nil, replica.ErrPending
}

// StartOffset returns the log start offset, or a lower one while that is unknown.
func (l *Log) StartOffset() int64 {
	if s := l.state.Load(); s != nil {
		return min(s.Start, l.local.StartOffset())
	}
	return 0
}

// remote returns a reader for an offset below the local start. The caller has read that first, so
// the catalog covers it.
func (l *Log) remote(offset int64) (reader, error) {
	s, err := l.current()
	if offset < 0 || (err == nil && offset < s.Start) {
		err = storage.ErrOffsetOutOfRange
	}
	return reader{state: s, l: l, waiter: l}, err
}

// Read is storage.Log.Read across both tiers. It returns replica.ErrPending instead of waiting.
func (l *Log) Read(offset int64, maxBytes int, upTo int64, minOne bool) (storage.Slice, error) {
	slice, err := l.local.Read(offset, maxBytes, upTo, minOne)
	if !errors.Is(err, storage.ErrOffsetOutOfRange) {
		return slice, err
	}

	localStart := l.local.StartOffset()
	if offset >= localStart {
		if l.MayResume() {
			err = replica.ErrPending
		}
		return storage.Slice{}, err
	}

	r, err := l.remote(offset)
	if err != nil || offset >= upTo || (maxBytes <= 0 && !minOne) {
		return storage.Slice{}, err
	}

	for c, err := range r.chunks(offset, localStart, anyTime) {
		if err != nil {
			return storage.Slice{}, err
		}
		e, err := r.batches(c)
		if r.readAhead(min(c.End, c.segment.End), localStart); err != nil {
			return storage.Slice{}, err
		}

		slice := cut(e.value.([]byte), offset, min(localStart, c.segment.End), maxBytes, minOne)
		if slice.Len > 0 && slice.Limit <= upTo {
			finished := slice.Limit >= min(c.End, c.segment.End, localStart)
			slice.File = segment.InMemory(e.value.([]byte), func() { l.m.chunks.unpin(e, finished) })
			return slice, nil
		}
		l.m.chunks.unpin(e, slice.Len == 0)
		if slice.Len > 0 {
			return storage.Slice{}, nil // a new leader's high watermark is about to rise
		}
	}

	if err := l.checkGap(r.state, localStart); err != nil {
		return storage.Slice{}, err
	}
	return l.Read(localStart, maxBytes, upTo, minOne) // compaction has left nothing in between
}

// cut finds the batches of a chunk that have offsets in [from, to) and fit maxBytes.
func cut(data []byte, from, to int64, maxBytes int, minOne bool) (s storage.Slice) {
	for batches := record.Split(data); batches.Next(); {
		b := batches.Batch()
		switch fits := s.Len+len(b) <= maxBytes; {
		case b.LastOffset() < from:
			s.Pos += int64(len(b))
		case b.LastOffset() >= to, !fits && s.Len > 0:
			return s
		case !fits && !minOne:
			s.Len, s.FirstIncomplete = maxBytes, true
			return s
		default:
			s.Len, s.Limit = s.Len+len(b), b.LastOffset()+1
		}
	}
	return s
}

// checkGap fails if records lie between the catalog's end and the local start, unless storage has
// given them up: their files were removed from every replica before they were uploaded.
func (l *Log) checkGap(s *state, localStart int64) error {
	if s.End >= localStart || (l.local.SharedStart() <= s.End && !l.local.NeedsRepair()) {
		return nil
	}
	return fmt.Errorf("offsets %d-%d are %w %s; restore the newest catalog and its objects, "+
		"or give them up: barnabas accept-loss --topic %s --partition %d --offsets %[1]d-%[2]d --bootstrap-server HOST:PORT",
		s.End, localStart-1, errGap, s.prefix+catalog.Key, problem.Quote(l.p.Topic), l.p.Index)
}

var errGap = errors.New("neither local nor in")

// AbortedTransactions is that of storage.Log across both tiers. It reads the index of every
// remote segment in the range, so upTo should be the Limit of a slice.
func (l *Log) AbortedTransactions(from, upTo int64) ([]storage.AbortedTxn, error) {
	localStart := l.local.StartOffset()
	var local, all []storage.AbortedTxn
	if upTo > localStart || from >= localStart {
		var err error
		local, err = l.local.AbortedTransactions(max(from, localStart), upTo)

		// The local start may have risen since it was read. The range is then divided between the tiers again.
		if err != nil && l.local.StartOffset() > localStart {
			return l.AbortedTransactions(from, upTo)
		} else if err != nil || from >= localStart {
			return local, err
		}
	}

	r, err := l.remote(from)
	if err != nil {
		return nil, err
	}

	listed := map[storage.AbortedTxn]bool{}
	add := func(t storage.AbortedTxn) {
		if !listed[t] {
			listed[t], all = true, append(all, t)
		}
	}
	for s, err := range r.segments(from, min(upTo, localStart), anyTime) {
		if err != nil {
			return nil, err
		}
		index, err := r.index(s)
		if err != nil {
			return nil, err
		}
		for _, a := range index.Aborts {
			if a.Last >= from && a.First < min(upTo, s.End) {
				add(storage.AbortedTxn{ProducerID: a.ProducerID, FirstOffset: a.First})
			}
		}
	}

	for _, t := range local {
		add(t)
	}
	return all, nil
}
