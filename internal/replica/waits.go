package replica

import (
	"barnabas/internal/protocol/wire"
)

// An AckWaiter waits until appended records are replicated.
type AckWaiter interface {
	// Acked is called once per wait with its result: None if the high watermark reached
	// the offset. It may be called from any goroutine, with no lock of this package held
	// except those of a controller request.
	Acked(index int, code wire.Code)
}

type ackWait struct {
	offset   int64 // exclusive
	w        AckWaiter
	index    int
	syncOnly bool // see AwaitSync
}

// Await checks a produce request that needs the high watermark to reach offset
// (exclusive). If done is false, the wait is registered and w.Acked will be called
// with index.
func (p *Partition) Await(offset int64, w AckWaiter, index int) (code wire.Code, done bool) {
	return p.await(ackWait{offset: offset, w: w, index: index})
}

// AwaitSync is Await for acks=1, after an append whose fsync was deferred. It waits for no follower.
func (p *Partition) AwaitSync(offset int64, w AckWaiter, index int) (code wire.Code, done bool) {
	return p.await(ackWait{offset: offset, w: w, index: index, syncOnly: true})
}

func (p *Partition) await(a ackWait) (code wire.Code, done bool) {
	if code, done = p.resultOf(a); done {
		return code, true
	}
	p.acks.Lock()
	p.acks.waits = append(p.acks.waits, a)
	p.acks.n.Add(1)
	p.acks.Unlock()
	// The high watermark may have advanced before the wait was registered.
	if _, done = p.resultOf(a); done {
		p.completeAcks()
	}
	return wire.None, false
}

func (p *Partition) resultOf(a ackWait) (wire.Code, bool) {
	// A sole replica's record must be readable once it is acknowledged.
	if v := p.view.Load(); a.syncOnly && v.Role == Leader && !v.solo {
		return wire.None, p.log.CommitEnd() >= a.offset // takes no lock, since the append loaded the log
	}
	return p.Acked(a.offset)
}

// Acked is Await without registering a wait.
func (p *Partition) Acked(offset int64) (wire.Code, bool) {
	v := p.view.Load()
	if v.Role != Leader {
		return v.notLeaderCode(), true
	}
	hw := p.hw.Load()
	if hw < offset && p.hasLostFollowers(v) {
		return wire.NotLeaderOrFollower, true
	}
	if hw < offset {
		return wire.None, false
	}
	if v.solo {
		return wire.None, true
	}
	p.mu.Lock()
	state := p.mu.isr.afterAppend(hw, offset)
	p.mu.Unlock()
	if state == ackTooFew {
		return wire.NotEnoughReplicasAfterAppend, true
	}
	return wire.None, true
}

// AwaitsNoFollower reports whether a wait for an offset ends as soon as the leader's own fsync has.
func (p *Partition) AwaitsNoFollower(offset int64) bool {
	if v := p.view.Load(); v.Role != Leader || len(v.ISR) > 1 {
		return false
	}
	durable := p.log.CommitEnd()
	if durable < offset {
		return true
	}
	p.advance(durable, Unknown) // the fsync's goroutine may not have got there yet
	return p.hw.Load() >= offset
}

// completeAcks completes every wait that has a result.
func (p *Partition) completeAcks() {
	if p.acks.n.Load() == 0 {
		return
	}
	type ended struct {
		ackWait
		code wire.Code
	}
	var over []ended
	p.acks.Lock()
	rest := p.acks.waits[:0]
	for _, a := range p.acks.waits {
		if code, done := p.resultOf(a); done {
			over = append(over, ended{a, code})
		} else {
			rest = append(rest, a)
		}
	}
	clear(p.acks.waits[len(rest):])
	p.acks.waits = rest
	p.acks.n.Store(int32(len(rest)))
	p.acks.Unlock()
	for _, e := range over {
		e.w.Acked(e.index, e.code)
	}
}

// CancelAwait removes w's waits. w.Acked may still be running, or have run.
func (p *Partition) CancelAwait(w AckWaiter) {
	p.acks.Lock()
	defer p.acks.Unlock()
	rest := p.acks.waits[:0]
	for _, a := range p.acks.waits {
		if a.w != w {
			rest = append(rest, a)
		}
	}
	clear(p.acks.waits[len(rest):])
	p.acks.waits = rest
	p.acks.n.Store(int32(len(rest)))
}

// A Subscriber is notified when a partition has more readable data, a new log start
// offset or a new role.
type Subscriber interface {
	// Changed is called under a partition lock, so it must be quick, must not block and
	// must not call this package. bytes is the amount of new data, or Unknown.
	Changed(s *Subscription, bytes int)
}

// Unknown, as a byte count, means that the subscriber must check the partition itself.
const Unknown = -1

// Subscription links one subscriber to one partition. The zero value is unsubscribed.
// Its owner serializes calls on it.
type Subscription struct {
	Owner      Subscriber
	Follower   bool // may read beyond the high watermark; set before Subscribe
	p          *Partition
	next, prev *Subscription
}

// Subscribed reports whether the subscription is active.
func (s *Subscription) Subscribed() bool { return s.p != nil }

// Subscribe registers s. The subscriber must check the partition afterwards, because
// earlier changes are not reported.
func (p *Partition) Subscribe(s *Subscription) {
	p.subs.Lock()
	defer p.subs.Unlock()
	s.p, s.prev, s.next = p, nil, p.subs.first
	if s.next != nil {
		s.next.prev = s
	}
	p.subs.first = s
	p.subs.n.Add(1)
}

// Unsubscribe removes s. When it returns, Changed is not running and will not be
// called for s.
func (s *Subscription) Unsubscribe() {
	p := s.p
	if p == nil {
		return
	}
	p.subs.Lock()
	defer p.subs.Unlock()
	if s.prev != nil {
		s.prev.next = s.next
	} else {
		p.subs.first = s.next
	}
	if s.next != nil {
		s.next.prev = s.prev
	}
	s.p, s.next, s.prev = nil, nil, nil
	p.subs.n.Add(-1)
}

// notify notifies all subscribers.
func (p *Partition) notify(bytes int) { p.notifyEach(bytes, bytes) }

// notifyAppended notifies followers of new records.
func (p *Partition) notifyAppended(bytes int) { p.notifyEach(noNotification, bytes) }

// notifyCommitted reports a new high watermark. Consumers have more to read; followers
// learn it from their next response.
func (p *Partition) notifyCommitted() { p.notifyEach(Unknown, 0) }

const noNotification = -2 // suppresses the notification

func (p *Partition) notifyEach(consumers, followers int) {
	if p.subs.n.Load() == 0 {
		return
	}
	p.subs.Lock()
	defer p.subs.Unlock()
	for s := p.subs.first; s != nil; s = s.next {
		bytes := consumers
		if s.Follower {
			bytes = followers
		}
		if bytes != noNotification {
			s.Owner.Changed(s, bytes)
		}
	}
}

// Subscribers returns the number of active subscriptions.
func (p *Partition) Subscribers() int { return int(p.subs.n.Load()) }
