package api

import (
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
)

// The leader's side of pipelined replication (wire.PipelineTag). A session still serves
// one request at a time. A pipelined request differs in two ways: its offsets are
// reported to the partitions on arrival, while it is still queued, and it reads from
// fetchPartition.next. That cursor never counts toward the high watermark.

// noCursor is fetchPartition.next while the follower's own offset applies.
const noCursor = -1

// arriveAhead handles a pipelined request before it is queued.
func (f *fetching) arriveAhead(s *fetchSession, r wire.Reader) {
	s.RecordActivity()
	for range r.Array(true, 3) {
		t, _ := f.findTopic(f.readTopic(&r))
		for range r.Array(true, 16) {
			var p fetchPartition
			if f.readPartition(&r, &p); t != nil {
				p.part = t.Partition(p.index)
			}
			if p.part != nil {
				f.acknowledge(s, &p)
			}
		}
		r.Tags(true)
	}
	if f.mode == wire.FetchDrain {
		s.set.drain()
	}
}

// acknowledge reports a follower's position if it passes the checks of a plain Fetch.
// Errors are left to the request's turn.
func (f *fetching) acknowledge(s *fetchSession, p *fetchPartition) {
	at := f.position(p)
	at.Session = s.Activity()
	log, code := p.part.Leading(p.leaderEpoch)
	if code != wire.None || p.leaderEpoch < 0 || p.part.Follows(&at) != wire.None {
		return
	}
	d := newFetched(p)
	if d.diverges(log) != wire.None || d.diverging.Epoch >= 0 {
		return
	}
	if leo := log.EndOffset(); log.StartOffset() <= p.offset && p.offset <= leo {
		p.part.Fetched(&at, leo)
	}
}

// reportsAtTurn reports whether reading a partition also reports the follower's position.
// A pipelined request did so on arrival, and the follower may since have failed or lost
// records. It reports only a position that a full plain response had no room to read.
func (f *fetching) reportsAtTurn(d *fetched) bool {
	return !f.wait.parked && !(f.mode.Pipelined() && (d.of.reported || d.from != d.of.offset))
}

func (f *fetching) position(p *fetchPartition) replica.FollowerFetch {
	return replica.FollowerFetch{Replica: f.replica, BrokerEpoch: f.brokerEpoch, Offset: p.offset, LogStart: p.logStart,
		LeaderEpoch: p.leaderEpoch, Pipelined: f.mode.Pipelined()}
}

// drain ends the wait of all pipelined requests, until the next plain one.
func (s *fetchSet) drain() {
	s.mu.Lock()
	s.mu.draining = true
	f := s.mu.parked
	s.mu.parked = nil
	s.mu.Unlock()
	if f != nil {
		f.q.Later(f.wait.resume)
	}
}

// endDrain is called at the turn of a plain request.
func (s *fetchSet) endDrain() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.draining = false
}

// drainedLocked reports whether a FetchDrain has ended f's wait.
func (f *fetching) drainedLocked() bool { return f.set.mu.draining && f.mode.Pipelined() }

// rewind returns to the follower's own offset, which a plain request has listed. The
// follower may have skipped pipelined responses, so their values are sent again.
func (p *fetchPartition) rewind() {
	p.told = p.told && !p.toldAhead
	p.next, p.toldAhead, p.reported = noCursor, false, false
}

// readRecords reads a follower's records from d.from on. The sender is authorized as a follower.
func (f *fetching) readRecords(d *fetched, log *storage.Log, maxBytes int, minOne bool) (slice storage.Slice, err error) {
	// Acknowledgements wait for a member of the ISR. Any other follower may be reading history.
	slots := storage.OrdinarySlots
	if slices.Contains(d.of.part.View().ISR, f.replica) {
		slots = storage.ReservedSlots
	}

	switch {
	case f.mode.Pipelined():
		slice, d.next, err = log.ReadWhole(d.from, maxBytes, d.bound, minOne, slots)
	case d.of.part.Throttled():
		// A partial batch is sent again. Beside many writes, those bytes could use up the whole rate.
		slice, _, err = log.ReadWhole(d.from, maxBytes, d.bound, minOne, slots)
	default:
		slice, err = log.ReadForFollower(d.from, maxBytes, d.bound, minOne, slots)
	}
	return slice, err
}

// encodePipelineTag writes tagged fields that consist of wire.PipelineTag.
func encodePipelineTag(w *wire.Writer, value int64) {
	w.Uvarint(1)
	w.Uvarint(wire.PipelineTag)
	w.Uvarint(8)
	w.Int64(value)
}

// encodeTags writes the response's tagged fields.
func (f *fetching) encodeTags(endpoints *leaderEndpoints) {
	if f.mode == wire.FetchUntagged || len(endpoints.nodes) > 0 {
		endpoints.append(&f.q.W, 0)
		return
	}
	encodePipelineTag(&f.q.W, time.Since(f.q.Received).Microseconds())
}
