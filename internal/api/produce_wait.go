package api

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// pendingAck is a partition whose records are appended, and not yet replicated or, with acks=1,
// fsynced. Its error code in the response is written when the wait
// ends; nothing else of the response depends on it.
type pendingAck struct {
	part   *replica.Partition
	offset int64 // exclusive
	at     int   // position of the error code in the response
	ledIn  int32 // as in produced
	ended  bool
}

// delayedProduce is a request that waits for replication (Kafka's
// DelayedProduce).
type delayedProduce struct {
	b     *Broker
	q     *Request
	start int // of the response's body
	timer *time.Timer
	mu    struct {
		sync.Mutex
		waits []pendingAck
		left  int
		over  bool
		moved bool // a partition has another leader
	}
}

// awaitAcks parks a request until each wait has ended or the client's timeout
// has passed, which is REQUEST_TIMED_OUT for the partitions that are left.
func (p *producing) awaitAcks() {
	q, waits, timeout := p.q, p.waits, time.Duration(p.timeout)*time.Millisecond
	d := &delayedProduce{b: p.b, q: q, start: p.start}
	d.mu.waits, d.mu.left = waits, len(waits)+1 // one for this function
	q.Abandon = d.expire
	q.ReleaseFrame()
	await := (*replica.Partition).Await
	if p.acks == 1 {
		await = (*replica.Partition).AwaitSync
		timeout = math.MaxInt64 // as in Kafka, it bounds only replication
	}
	d.timer = time.AfterFunc(max(timeout, 0), d.timeOut)
	for i := range waits {
		if code, done := await(waits[i].part, waits[i].offset, d, i); done {
			d.Acked(i, code)
		}
	}
	d.mu.Lock()
	if d.mu.left--; d.mu.over { // already expired: remove the registrations
		d.mu.Unlock()
		for i := range waits {
			waits[i].part.CancelAwait(d)
		}
		return
	}
	d.endIfOverLocked()
}

// awaitsSuccessor reports whether the next leader decides the result of a write, in place of code. The producer
// would retry after NOT_LEADER_OR_FOLLOWER, although that leader may have its records.
func awaitsSuccessor(part *replica.Partition, ledIn int32, code wire.Code) bool {
	return code == wire.NotLeaderOrFollower && ledIn != noEpoch && part.FollowsInSync()
}

// Acked is called when one wait has ended.
func (d *delayedProduce) Acked(i int, code wire.Code) {
	d.mu.Lock()
	w := d.mu.waits[i]
	d.mu.Unlock()

	deferred := awaitsSuccessor(w.part, w.ledIn, code) && d.b.Tasks.Go(func(ctx context.Context) {
		if w.part.AwaitSuccessor(ctx, w.ledIn, w.offset) {
			d.settle(i, wire.None)
		} else {
			d.settle(i, code)
		}
	})
	if !deferred {
		d.settle(i, code)
	}
}

// settle gives one partition its result.
func (d *delayedProduce) settle(i int, code wire.Code) {
	d.mu.Lock()
	if w := &d.mu.waits[i]; !w.ended && !d.mu.over {
		w.ended = true
		putCode(d.q.W.B[w.at:], d.q.Stats.recount(codeFor(d.q.Version, code)))
		d.mu.left--
		d.mu.moved = d.mu.moved || code == wire.NotLeaderOrFollower
	}
	d.endIfOverLocked()
}

// endIfOverLocked responds if no wait is left, and unlocks.
func (d *delayedProduce) endIfOverLocked() {
	end, moved := d.mu.left == 0 && !d.mu.over, d.mu.moved
	d.mu.over = d.mu.over || end
	d.mu.Unlock()
	if end {
		d.timer.Stop()
		d.done(moved)
	}
}

// done sends the response, first adding the leaders that moved during the wait.
func (d *delayedProduce) done(moved bool) {
	if moved && d.q.Version >= 10 {
		d.q.Later(d.nameLeaders)
		return
	}
	d.q.Done()
}

// nameLeaders puts the new leaders into the response (KIP-951).
func (d *delayedProduce) nameLeaders(q *Request) {
	r := kmsg.NewPtrProduceResponse()
	r.SetVersion(q.Version)
	if err := r.ReadFrom(q.W.B[d.start:]); err != nil {
		q.Fail(err) // unreachable: we encoded it
		return
	}
	var endpoints leaderEndpoints
	for i := range r.Topics {
		if t := d.b.Metadata.TopicByID(r.Topics[i].TopicID); q.Version >= 13 && t != nil {
			r.Topics[i].Topic = t.Name
		}
		for j := range r.Topics[i].Partitions {
			if p := &r.Topics[i].Partitions[j]; wire.Code(p.ErrorCode) == wire.NotLeaderOrFollower {
				p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = d.b.Partitions.Leader(r.Topics[i].Topic, p.Partition)
				endpoints.add(d.b, q.Conn.Listener, p.CurrentLeader.LeaderID)
			}
		}
	}
	r.Brokers = nil
	for _, n := range endpoints.nodes {
		r.Brokers = append(r.Brokers, kmsg.ProduceResponseBroker{NodeID: n.id, Host: n.at.Host, Port: n.at.Port, Rack: n.rack})
	}
	if q.W.B = q.W.B[:d.start]; q.encode(r) {
		q.Done()
	}
}

// syncPoll is how often a request that has timed out checks whether its fsyncs have ended.
const syncPoll = 50 * time.Millisecond

// timeOut expires the request, but not while a partition waits only for the leader's fsync. Kafka
// fsyncs within the append, so its timeout never fails a write that needs no follower.
func (d *delayedProduce) timeOut() {
	d.mu.Lock()
	if d.mu.over {
		d.mu.Unlock()
		return
	}
	waits := slices.Clone(d.mu.waits)
	d.mu.Unlock()
	for _, w := range waits {
		if !w.ended && w.part.AwaitsNoFollower(w.offset) {
			time.AfterFunc(syncPoll, d.timeOut)
			return
		}
	}
	d.expire()
}

// expire ends all waits that are left.
func (d *delayedProduce) expire() {
	d.mu.Lock()
	if d.mu.over {
		d.mu.Unlock()
		return
	}
	d.mu.over = true
	moved := d.mu.moved
	var parts []*replica.Partition
	for i := range d.mu.waits {
		if w := &d.mu.waits[i]; !w.ended {
			putCode(d.q.W.B[w.at:], d.q.Stats.recount(wire.RequestTimedOut))
			parts = append(parts, w.part)
		}
	}
	d.mu.Unlock()
	for _, p := range parts {
		p.CancelAwait(d)
	}
	d.done(moved)
}

// comparisonPoll is how often a request checks whether a restarted leader accepts appends.
// The wait is rare, and ends with time and broker failures as well as with fetches.
const comparisonPoll = 5 * time.Millisecond

// awaitComparison waits while a restarted leader compares its log with its followers'. An
// error would lose the records of acks=0, and exhaust a producer's few retries. It blocks,
// because later batches of the connection must not be appended first.
func (p *producing) awaitComparison(part *replica.Partition) {
	limit := replica.MaxAppendDelay
	if p.acks != 0 { // a producer that has timed out sends the records again
		limit = min(limit, time.Duration(p.timeout)*time.Millisecond)
	}
	for (part.DelaysAppend(p.acks == -1) || p.b.resumesSoon(part)) && time.Since(p.q.Received) < limit {
		p.q.Conn.quota.exempt = true // waiting is not processing time
		time.Sleep(comparisonPoll)
	}
}

// awaitAdmission waits while a stopping broker hands over its leadership, and reports whether the append is admitted.
// The rejection that follows a handover names the new leader. An earlier one would use up the producer's retries.
func (p *producing) awaitAdmission(part *replica.Partition) bool {
	for {
		admission := part.Admit()
		limit := min(replica.MaxAppendDelay, timeoutOrDefault(p.timeout))
		if admission != replica.Paused || time.Since(p.q.Received) >= limit {
			return admission == replica.Admitted
		}
		p.q.Conn.quota.exempt = true // waiting is not processing time
		time.Sleep(comparisonPoll)
	}
}
