package coordinator

import (
	"slices"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
)

// maxRecordOverhead bounds what a record takes beside its key and value.
const maxRecordOverhead = 32

func (s *shard[M]) batchOptions(p *Producer) record.BatchOptions {
	o := record.BatchOptions{LeaderEpoch: record.NoLeaderEpoch, Codec: s.r.o.Codec}
	if p != nil {
		o.Producer, o.Transactional = &record.Producer{ID: p.ID, Epoch: p.Epoch}, true
	}
	return o
}

// replay adds the records of s.effects to the batch and applies them. If an append
// fails meanwhile, the machine is dropped.
func (s *shard[M]) replay(now int64) {
	e := &s.effects
	if e.Producer != nil || e.Marker != nil {
		s.appendApart(now)
		return
	}
	for _, r := range e.Records {
		if s.batch.Count() > 0 && s.batch.Size()+len(r.Key)+len(r.Value)+maxRecordOverhead > s.log.MaxBatch() {
			s.replaying = true
			s.flush()
			s.replaying = false
		}
		if s.run == 0 {
			return
		}
		s.batch.Append(now, r.Key, r.Value)
		s.apply(Entry{Time: now, Record: r})
	}
}

func (s *shard[M]) apply(e Entry) {
	e.Position = s.position
	s.position++
	if err := s.machine.Replay(e); err != nil {
		s.r.o.Logger.Error("coordinator failed to replay its own record", "topic", s.r.o.Topic, "partition", s.partition, "err", err)
	}
}

// appendApart appends a transaction's records, or its marker, in a separate batch. The
// log may reject them because the producer or the coordinator is fenced, so they are
// applied only after the append, and a rejection fails only this event.
func (s *shard[M]) appendApart(now int64) {
	e := &s.effects

	// The records of earlier events must reach the log first (invariant 1). If their append
	// fails, the machine is dropped, and nothing that it decided may follow (invariant 3).
	s.flush()
	if s.run == 0 {
		return
	}

	if e.Marker != nil {
		// For a marker, Verified only says whether it bumps the producer's epoch (transaction version 2).
		e.Verified = e.Marker.verified()
		s.batch.Reset(markerOptions(*e.Marker))
		key, value := markerBytes(*e.Marker)
		s.batch.Append(now, key, value)
	} else {
		s.batch.Reset(s.batchOptions(e.Producer))
		for _, r := range e.Records {
			s.batch.Append(now, r.Key, r.Value)
		}
	}

	end, err := s.appendBatch(e.Verified)
	if err != nil {
		for _, r := range e.Replies {
			if _, ok := s.parked[r.To]; ok {
				delete(s.parked, r.To)
				r.To.Fail(Code(err))
			}
		}
		e.Replies = e.Replies[:0]

		// The machine has not seen the rejected records, so it still matches the log.
		// The shard drops it only if this broker no longer leads (invariant 4).
		if storage.Code(err) == wire.NotLeaderOrFollower {
			s.appendFailed(err)
		}
		return
	}

	if e.Marker != nil {
		s.machine.End(*e.Marker, s.position)
		s.position++
	} else {
		for _, r := range e.Records {
			s.apply(Entry{Time: now, Record: r, Transactional: true, Producer: *e.Producer})
		}
	}

	s.await(end, nil) // the replies wait for this batch
}

// appendBatch appends the builder's batch and resets the builder.
func (s *shard[M]) appendBatch(verified int64) (end int64, err error) {
	set, err := s.batch.Build()
	switch {
	case err != nil:
	case !s.current():
		err = wire.NotLeaderOrFollower
	default:
		done, log := make(chan struct{}), s.log
		s.r.running.Go(func() {
			defer close(done)
			end, err = log.Append(set, verified)
		})
		s.serveHeartbeats(done)
	}
	if err == nil {
		s.pause = 0
	}
	s.batch.Reset(s.batchOptions(nil))
	return end, err
}

// flush appends the batch synchronously; its replies wait for the high watermark.
func (s *shard[M]) flush() {
	s.finishAppend()
	if s.batch.Count() == 0 {
		return
	}
	end, err := s.appendBatch(0)
	replies := s.replies
	s.replies = nil
	s.afterAppend(end, replies, err)
}

func (s *shard[M]) afterAppend(end int64, replies []Reply, err error) {
	if err != nil {
		s.r.o.Logger.Warn("coordinator append failed; reloading partition", "topic", s.r.o.Topic, "partition", s.partition, "err", err)
		s.fail(replies, Code(err))
		s.appendFailed(err)
		return
	}
	s.await(end, replies)
}

// await tracks an appended batch until the high watermark reaches end.
func (s *shard[M]) await(end int64, replies []Reply) {
	s.seq++
	f := pendingBatch{seq: s.seq, end: end, replies: replies}
	if slices.ContainsFunc(replies, hasCaller) {
		f.deadline = s.r.o.Now().Add(s.r.o.CommitTimeout())
	}
	s.pending = append(s.pending, f)
	if code, done := s.log.Await(end, s, int(s.seq)); done {
		s.settle(s.seq, code)
	}
}

// Acked is called by the partition, from any goroutine.
func (s *shard[M]) Acked(seq int, code wire.Code) {
	s.enqueue(event[M]{kind: committed, seq: uint64(seq), code: code})
}

// settle completes a pending batch. The high watermark only grows, so committing one
// commits all before it.
func (s *shard[M]) settle(seq uint64, code wire.Code) {
	rest := s.pending[:0]
	for _, f := range s.pending {
		switch {
		case f.seq == seq && code == wire.NotEnoughReplicasAfterAppend: // committed, on too few replicas
			for _, r := range f.replies {
				if r.To == nil {
					s.send(r)
				}
			}
			s.fail(f.replies, Code(code))
		case f.seq == seq && code != wire.None:
			s.fail(f.replies, Code(code))
		case f.seq <= seq && code == wire.None:
			for _, r := range f.replies {
				s.send(r)
			}
		default:
			rest = append(rest, f)
		}
	}
	clear(s.pending[len(rest):])
	s.pending = rest
}

func (s *shard[M]) fail(replies []Reply, code wire.Code) {
	for _, r := range replies {
		if r.To != nil {
			r.To.Fail(code)
		}
	}
}

// send delivers a reply, or performs a command if its machine is still loaded.
// Otherwise the next machine reissues the command.
func (s *shard[M]) send(r Reply) {
	switch {
	case r.To != nil:
		r.To.Respond(r.Response)
	case s.run != 0:
		s.r.o.Perform(s.partition, r.Response)
	}
}

// drop discards the machine and its commands. Pending batches may still be committed, so their callers stay tracked.
func (s *shard[M]) drop(code wire.Code) {
	// The next machine may load a longer log. A marker of this one could then end a later transaction (invariant 3).
	for i := range s.pending {
		f := &s.pending[i]
		f.replies = slices.DeleteFunc(f.replies, func(r Reply) bool { return !hasCaller(r) })
	}

	var none M
	run := s.run
	s.machine, s.run, s.timers, s.reload = none, 0, timers{}, time.Time{}
	s.batch.Reset(s.batchOptions(nil))
	s.fail(s.replies, code)
	s.replies = nil
	if run != 0 && s.r.o.Unloaded != nil {
		s.r.o.Unloaded(s.partition)
	}
	for c := range s.parked {
		c.Fail(code)
	}
	clear(s.parked)
}

// appendFailed drops the machine, which is ahead of the log. If this broker still
// leads, the partition is reloaded after a backoff, since the failing append may be
// one that every newly loaded machine makes.
func (s *shard[M]) appendFailed(err error) {
	run := s.run
	s.drop(Code(err))
	now := failed
	if storage.Code(err) == wire.NotLeaderOrFollower {
		now = idle
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if run != s.mu.run { // the role changed meanwhile: its event is in the queue
		return
	}
	s.mu.run++
	s.mu.phase = now
	if now == failed {
		s.loadLater()
	}
}

// arm sets wake to the earliest deadline.
func (s *shard[M]) arm() {
	at := s.timers.earliest()
	earlier := func(t time.Time) {
		if !t.IsZero() && (at.IsZero() || t.Before(at)) {
			at = t
		}
	}
	earlier(s.reload)
	for i := range s.pending {
		earlier(s.pending[i].deadline)
	}
	if at.IsZero() || !s.armed.IsZero() && !at.Before(s.armed) {
		return
	}
	s.armed = at
	d := max(at.Sub(s.r.o.Now()), 0)
	if s.wake == nil {
		s.wake = time.AfterFunc(d, func() { s.enqueue(event[M]{kind: tick}) })
		return
	}
	s.wake.Reset(d)
}
