package registry

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/registry/catalog"
	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/logburst"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/semaphore"
)

const (
	// requestTimeout outlasts a failover.
	requestTimeout = 25 * time.Second
	// freshTimeout is how long a request waits for the latest records before a stale
	// response is better than none.
	freshTimeout = 2 * time.Second
	// maxYield bounds the pause between consecutive appends of one broker. Without it, the
	// topic's leader would win every conflict.
	maxYield = 2 * time.Millisecond
)

// store runs requests on this broker's copy of the topic.
type store struct {
	topic   *Topic
	cluster Cluster
	group   string
	log     *slog.Logger
	parsers *admission.Gate
	budget  int64  // see catalog.Request.MaxBytes; set before the first request
	start   func() // starts the follower, once

	turn      semaphore.Semaphore
	refreshed logState // guarded by turn; see writableCopy
	deciding  sync.RWMutex
	mu        struct {
		sync.RWMutex                  // with deciding, guards what follows and the replica
		replica      *replica         // nil until it is loaded, and without a topic
		last         *catalog.Catalog // the last that was published
		idFloor      int              // the znode's
		failure      error            // of the last fetch
		changed      chan struct{}    // closed at the next change
	}

	warnings         logburst.Limiter[string]
	skipped, changes atomic.Int64
	absent           atomic.Bool // ZooKeeper has confirmed that the topic is gone; written by upkeep
}

// logState changes whenever the log may have lost records.
type logState struct {
	leader leader
	copy   copyState
}

// newStore returns a store whose follower runs from the first call of start until ctx ends.
func newStore(ctx context.Context, running *sync.WaitGroup, t *Topic, parsers *admission.Gate) *store {
	s := &store{topic: t, cluster: t.cluster, group: t.group(), log: t.log, parsers: parsers, turn: semaphore.New(1)}
	s.budget = catalogBudget(t.config.Load(), admission.MemoryLimit())
	s.mu.last, s.mu.changed = catalog.New(), make(chan struct{})
	s.start = sync.OnceFunc(func() { running.Go(func() { s.follow(ctx) }) })
	return s
}

func (s *store) warn(message string, details ...any) {
	if suppressed, due := s.warnings.Allow(message, time.Now()); due {
		s.log.Warn(message, append(details, "suppressed", suppressed)...)
	}
}

// change runs f with exclusive access, and wakes the waiting requests.
func (s *store) change(f func()) {
	s.deciding.Lock()
	defer s.deciding.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	close(s.mu.changed)
	s.mu.changed = make(chan struct{})
}

func (s *store) stats() Stats {
	s.mu.RLock()
	defer s.mu.RUnlock()
	stats := Stats{MaxBytes: s.budget, Failing: s.mu.failure != nil, Skipped: s.skipped.Load(), Changes: s.changes.Load()}
	if s.mu.replica != nil {
		stats.Subjects, stats.Versions = s.mu.replica.catalog.Size()
		stats.Bytes = s.mu.replica.catalog.Bytes()
	}
	return stats
}

// operation is a request to the catalog.
type operation struct {
	access catalog.Access
	decide func(*catalog.Request) (any, error) // may be called repeatedly
	parses bool
	byID   bool // it is brief, and may be catalog.Request.Settled
	prompt bool // it fails rather than wait for a failover, so that a deserializer tries its next address
}

// decision is the result of an operation at one point of the log.
type decision struct {
	response  any
	err       error
	records   []catalog.Record
	settled   bool
	missed    bool // it rests on the absence of something, which later records may have
	mustParse bool // see catalog.Request.Brief

	loaded  bool // otherwise it was made on an empty catalog
	leader  leader
	offset  int64
	copy    copyState
	idFloor int
}

func (s *store) decide(ctx context.Context, op operation) decision {
	d := s.decideOnce(ctx, op)
	if d.mustParse {
		op.parses = true
		d = s.decideOnce(ctx, op)
	}
	return d
}

func (s *store) decideOnce(ctx context.Context, op operation) decision {
	if op.parses {
		s.parsers.Enter()
		defer s.parsers.Leave()
	}
	lock := s.deciding.RLocker()
	if op.byID && !op.parses {
		lock = s.mu.RLocker()
	}
	lock.Lock()
	defer lock.Unlock()

	q, d := catalog.Request{Access: op.access, Interrupted: ctx.Err, MaxBytes: s.budget, Brief: !op.parses}, decision{}
	q.IDFloor = s.mu.idFloor
	d.idFloor = s.mu.idFloor
	if r := s.mu.replica; r != nil {
		q.Catalog, d.loaded, d.leader, d.offset = r.catalog, true, r.leader, r.offset
		d.copy, q.SkipIDs = r.copy, r.copy.finished && !r.catalog.SkippedSince(r.copy.end)
	} else {
		q.Catalog = catalog.New()
	}

	if d.response, d.err = op.decide(&q); d.err == nil {
		d.records, d.settled = q.Records, q.Settled
	}
	d.mustParse = q.MustParse
	e, rejected := errors.AsType[*catalog.Error](d.err)
	d.missed = q.Tentative || (rejected && e.Code.Status() == http.StatusNotFound)
	return d
}

// catchUp waits until the replica has every committed record. exists is false if there is no topic.
func (s *store) catchUp(ctx context.Context) (exists bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, freshTimeout)
	defer cancel()

	l, err := s.cluster.leader()
	if errors.Is(err, errNoTopic) {
		if exists, err = s.cluster.TopicExists(ctx); exists {
			err = errNoTopic
		}
		return exists, err
	}

	var end int64
	if err == nil {
		end, err = s.cluster.offset(ctx, l, latestOffset)
	}

	for err == nil {
		s.mu.RLock()
		r, failure, changed := s.mu.replica, s.mu.failure, s.mu.changed
		reached := r != nil && r.leader.topic == l.topic && r.leader.epoch >= l.epoch && r.offset >= end
		s.mu.RUnlock()
		if reached {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			if err = failure; err == nil {
				err = errLoading
			}
		}
	}
	return true, err
}

// run returns the response to an operation, once its records are committed.
func (s *store) run(ctx context.Context, op operation) (any, error) {
	s.start()
	if op.byID {
		if d := s.decide(ctx, op); d.settled {
			return d.response, nil
		}
	}

	var d decision
	began := time.Now()
	err := retry(ctx, func() error {
		err := s.decideOnLatest(ctx, op, &d)
		starting := !d.loaded && (errors.Is(err, errLoading) || errors.Is(err, errNoLeader) || errors.Is(err, errNoTopic))
		if err != nil && op.prompt && !starting && time.Since(began) >= freshTimeout {
			return catalog.Errorf(catalog.Timeout, "This broker lacks the schema, but another may have it: %v", err)
		}
		return err
	})

	switch {
	case err != nil:
		return nil, err
	case len(d.records) > 0:
		return s.write(ctx, op, d)
	}
	return d.response, d.err
}

// decideOnLatest replaces d, the result of the previous attempt. It fails if the decision may
// lack records, unless it is one that may be stale (invariant 3).
func (s *store) decideOnLatest(ctx context.Context, op operation, d *decision) error {
	l, _ := s.cluster.leader() // catchUp reports the error
	exists, err := s.catchUp(ctx)
	if err == nil || d.err == nil || op.prompt { // a stale error is not worth parsing twice
		*d = s.decide(ctx, op)
	}

	switch {
	case err != nil && d.loaded && d.err == nil && !d.missed:
		return nil // stale, or write will catch up
	case err != nil && hasCode(d.err, catalog.Forbidden):
		return nil
	case err != nil:
		return err
	case exists != d.loaded:
		return errNoTopic // it was created or deleted meanwhile
	case exists && d.missed:
		return s.cluster.checkCurrent(ctx, l, d.offset)
	}
	return nil
}

// runAll is run for an operation whose records may need several batches. It returns the response
// of the first decision, which describes the whole change.
func (s *store) runAll(ctx context.Context, op operation) (any, error) {
	incomplete := false
	decide := op.decide
	op.decide = func(q *catalog.Request) (any, error) {
		response, err := decide(q)
		incomplete = q.Incomplete
		return response, err
	}
	response, err := s.run(ctx, op)
	for err == nil && incomplete {
		_, err = s.run(ctx, op)
	}
	return response, err
}

func hasCode(err error, code catalog.Code) bool {
	e, ok := errors.AsType[*catalog.Error](err)
	return ok && e.Code == code
}

// retry calls f until it succeeds, fails with a *catalog.Error, or ctx ends.
func retry(ctx context.Context, f func() error) error {
	var cause error
	for {
		err := f()
		if e, ok := errors.AsType[*catalog.Error](err); ok {
			return e
		} else if err == nil {
			return nil
		}
		if cause == nil || ctx.Err() == nil {
			cause = err
		}
		pause := retryPause
		if errors.Is(err, errConflict) {
			pause = rand.N(maxYield / 4)
		}
		if !pacing.Sleep(ctx, pause) {
			return catalog.Errorf(catalog.Timeout, "Timed out waiting for the topic %s: %v", wire.SchemasTopic, cause)
		}
	}
}

// write commits the records of a decision, and decides again whenever the log has moved on.
func (s *store) write(ctx context.Context, op operation, d decision) (any, error) {
	select {
	case s.turn <- struct{}{}:
	default:
		select {
		case s.turn <- struct{}{}:
			pacing.Sleep(ctx, rand.N(maxYield))
		case <-ctx.Done():
			return nil, catalog.Errorf(catalog.Timeout, "Timed out waiting for earlier changes to the topic %s", wire.SchemasTopic)
		}
	}
	defer s.turn.Release()

	sent := false // d.records may be in the log
	err := retry(ctx, func() error {
		exists, err := s.catchUp(ctx)
		if err != nil {
			return err
		}
		l, offset := s.position()
		copied, err := s.writableCopy(ctx, l)
		if err != nil {
			return err
		}
		if !exists {
			return s.createTopic(ctx)
		}

		moved := l != d.leader || offset != d.offset
		outdated := copied != d.copy || s.idFloor() != d.idFloor
		if !d.loaded || moved || outdated {
			if sent && offset > d.offset {
				if found, err := s.contains(ctx, l, d); found || err != nil {
					return err
				}
			}
			sent = sent && offset == d.offset
			if d = s.decide(ctx, op); !d.loaded {
				return errNoTopic
			}
		}

		if copied != d.copy || l != d.leader {
			return errLoading
		}
		if len(d.records) == 0 {
			return nil
		}

		// The group is checked after the last record was read, as invariant 4 requires. After any error but a conflict,
		// the append may have been committed, so the next attempt looks for its records before it decides again.
		if err := s.cluster.checkGroupEmpty(ctx, s.group); err != nil {
			return err
		}
		err = s.cluster.append(ctx, d.leader, d.offset, d.records)
		sent = sent || !errors.Is(err, errConflict)
		return err
	})
	if err != nil {
		return nil, err
	}

	if len(d.records) > 0 {
		s.changes.Add(1)
		_, _ = s.catchUp(ctx) // so that a lookup by id here sees a deletion
		s.recordChange(ctx)
	}
	return d.response, d.err
}

// writableCopy fails while the topic is being filled. A stale state could hide a whole restore
// or a loss of ids, so it asks ZooKeeper, but only once for each leader: changes go on while that is down.
func (s *store) writableCopy(ctx context.Context, l leader) (copyState, error) {
	if now := (logState{l, s.cluster.copyState()}); now != s.refreshed {
		if err := s.record(ctx); err != nil {
			return copyState{}, err
		}
		s.refreshed = now
	}
	copied := s.cluster.copyState()
	if copied.filling {
		return copied, errFilling
	}
	return copied, nil
}

func (s *store) idFloor() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mu.idFloor
}

func (s *store) position() (l leader, offset int64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if r := s.mu.replica; r != nil {
		return r.leader, r.offset
	}
	return leader{}, -1
}

// createTopic always fails, so that the caller catches up again.
func (s *store) createTopic(ctx context.Context) error {
	if err := s.cluster.CreateTopic(ctx); err != nil {
		return catalog.Errorf(catalog.StoreError, "Creating the topic %s with offsets.topic.replication.factor replicas failed: %v", wire.SchemasTopic, err)
	}
	return fmt.Errorf("the topic is new: %w", errConflict)
}

// contains reports whether an append without a clear result was committed. Deciding again
// would turn a deletion that succeeded into an error.
func (s *store) contains(ctx context.Context, l leader, d decision) (found bool, err error) {
	got, err := s.cluster.fetch(ctx, l, d.offset, -1, 0)
	batches := record.Split(got.set)
	if err != nil || !batches.Next() {
		return false, err
	}
	matching := 0
	err = batches.Batch().Each(maxBatchBytes, func(r *record.Record) error {
		if i := r.Offset - d.offset; i >= 0 && i < int64(len(d.records)) {
			if bytes.Equal(r.Key, d.records[i].Key) && bytes.Equal(r.Value, d.records[i].Value) {
				matching++
			}
		}
		return nil
	})
	return matching == len(d.records), err
}
