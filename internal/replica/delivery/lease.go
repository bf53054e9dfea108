package delivery

import (
	"context"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"
)

// Lease is how long a committed state write shows that no later leader has confirmed an
// acknowledgement (invariant 9). It counts from the start of the write, which precedes
// the read by which a later leader fences this one; that leader waits as long after its
// read. A busy partition renews its lease with the writes of its acknowledgements.
const Lease = 250 * time.Millisecond

// Arrival is the moment at which a fetch was received.
type Arrival struct {
	Time time.Time
	// LogEnd is the partition's log end offset at Time or later. No record from there on
	// can have been accepted before, so delivering it needs no lease.
	LogEnd int64
}

func (p *Partition) leased(at Arrival) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return at.Time.Before(p.mu.leaseEnd)
}

func (p *Partition) endLease() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.leaseEnd = time.Time{}
}

// RenewLease returns the write that a fetch must wait for with [Commit.Written] before it
// can acquire records, or nil.
func (p *Partition) RenewLease(at Arrival) *Commit {
	if p.leased(at) {
		return nil
	}
	a := &acquisition{c: p.config(), now: time.Now(), grow: p.m.mayGrow()}
	if from, ok := p.next(a, p.Replica.Records().StartOffset()); !ok || from >= min(at.LogEnd, p.limit(a.c)) {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed {
		return nil
	}
	defer p.changedLocked()
	return p.nextCommitLocked()
}

func (p *Partition) nextCommitLocked() *Commit {
	if p.mu.commit == nil {
		p.mu.commit = &Commit{done: make(chan struct{}), formerLease: p.mu.formerLease}
	}
	return p.mu.commit
}

// Commit is the outcome of a state write.
type Commit struct {
	done        chan struct{}
	code        wire.Code
	formerLease time.Time
}

// Written returns None once the write is committed, or why that is unknown.
func (c *Commit) Written(ctx context.Context) wire.Code {
	select {
	case <-c.done:
		return c.code
	case <-ctx.Done():
		return wire.RequestTimedOut
	}
}

// Wait is Written for an acknowledgement: it also waits out a former leader's lease.
func (c *Commit) Wait(ctx context.Context) wire.Code {
	code := c.Written(ctx)
	if left := time.Until(c.formerLease); code == wire.None && left > 0 {
		if !pacing.Sleep(ctx, left) {
			return wire.RequestTimedOut
		}
	}
	return code
}

func (c *Commit) end(code wire.Code) {
	if c != nil {
		c.code = code
		close(c.done)
	}
}
