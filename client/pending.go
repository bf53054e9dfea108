package client

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// checkInterval is how often pending records are checked. A record expires one interval after
	// its delivery timeout, so that kgo's error, which names the cause, comes first.
	checkInterval = 250 * time.Millisecond
	// stallTime is how long a record waits before its leader is suspected, and again after that.
	stallTime = time.Second
)

var errExpired = unconfirmedRecord(kgo.ErrRecordTimeout)

// pendingRecords lists a producer's records from their acceptance until they complete or their
// delivery timeout passes, and has each of them reported once.
//
// mu guards the list. It is held during report, and so precedes the producer's other locks,
// except those of topicGate and sender. A timer runs check while a record can expire.
type pendingRecords struct {
	timeout time.Duration // 0: none
	report  func(s *inFlightRecord, err error, held bool)
	stalled func() // called while a record waits longer than stallTime; may be nil

	mu struct {
		sync.Mutex
		first, last  *inFlightRecord
		accepted     uint64    // the sequence of the newest record
		barriers     []barrier // in order of sequence
		sent, failed int64
		closed       bool
		timer        *time.Timer // nil while no check is due
		lastStall    time.Time
	}
}

type barrier struct {
	sequence uint64
	passed   chan struct{}
}

// add accepts a record, or returns ErrClosed.
func (p *pendingRecords) add(s *inFlightRecord) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed {
		return ErrClosed
	}
	p.mu.accepted++
	s.sequence = p.mu.accepted
	s.prev = p.mu.last
	if s.prev == nil {
		p.mu.first = s
	} else {
		s.prev.next = s
	}
	p.mu.last = s
	if p.mu.timer == nil && !s.accepted.IsZero() {
		p.mu.timer = time.AfterFunc(checkInterval, p.check)
	}
	return nil
}

// complete takes a record's final result.
func (p *pendingRecords) complete(s *inFlightRecord, err error) (reportedEarlier bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	reportedEarlier = s.reported
	if !s.unlisted {
		p.removeLocked(s)
	}
	p.reportLocked(s, err, false)
	p.passBarriersLocked()
	return reportedEarlier
}

// abandon reports those of records that have no result yet. They stay pending.
func (p *pendingRecords) abandon(records []*inFlightRecord, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range records {
		p.reportLocked(s, err, true)
	}
}

func (p *pendingRecords) reportLocked(s *inFlightRecord, err error, held bool) {
	if s.reported {
		return
	}
	s.reported = true
	if err == nil {
		p.mu.sent++
	} else {
		p.mu.failed++
	}
	p.report(s, err, held)
}

func (p *pendingRecords) removeLocked(s *inFlightRecord) {
	if s.prev == nil {
		p.mu.first = s.next
	} else {
		s.prev.next = s.next
	}
	if s.next == nil {
		p.mu.last = s.prev
	} else {
		s.next.prev = s.prev
	}
	s.prev, s.next = nil, nil
}

// check fails the records whose delivery timeout has passed.
func (p *pendingRecords) check() {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer p.passBarriersLocked()
	p.mu.timer = nil
	now := time.Now()
	var next *inFlightRecord
	for s := p.mu.first; s != nil; s = next {
		next = s.next
		if s.accepted.IsZero() {
			continue
		}
		age := now.Sub(s.accepted)
		if p.timeout > 0 && age-checkInterval >= p.timeout {
			s.expired.Store(&errExpired)
			s.unlisted = true
			p.removeLocked(s)
			p.reportLocked(s, errExpired, true)
			continue
		}
		// This is the oldest record that stays.
		if p.stalled != nil && min(age, now.Sub(p.mu.lastStall)) >= stallTime {
			p.mu.lastStall = now
			p.stalled()
		}
		p.mu.timer = time.AfterFunc(checkInterval, p.check)
		return
	}
}

// expireAll keeps the listed records from being handed to kgo, and makes err the error of those that fail.
func (p *pendingRecords) expireAll(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for s := p.mu.first; s != nil; s = s.next {
		s.expired.Store(&err)
	}
}

// progress is how far a producer has got.
type progress struct {
	sent   int64
	oldest uint64 // the sequence of the first pending record; 0: none
}

func (p *pendingRecords) progress() progress {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.first == nil {
		return progress{sent: p.mu.sent}
	}
	return progress{sent: p.mu.sent, oldest: p.mu.first.sequence}
}

// barrier returns a channel that is closed when no record accepted so far is pending.
func (p *pendingRecords) barrier() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	// Calls that time out during an outage share a barrier, so that they do not add up.
	if n := len(p.mu.barriers); n > 0 && p.mu.barriers[n-1].sequence == p.mu.accepted {
		return p.mu.barriers[n-1].passed
	}
	b := barrier{p.mu.accepted, make(chan struct{})}
	p.mu.barriers = append(p.mu.barriers, b)
	p.passBarriersLocked()
	return b.passed
}

func (p *pendingRecords) passBarriersLocked() {
	for len(p.mu.barriers) > 0 {
		b := p.mu.barriers[0]
		if p.mu.first != nil && p.mu.first.sequence <= b.sequence {
			return
		}
		close(b.passed)
		p.mu.barriers = p.mu.barriers[1:]
	}
}

// close rejects further records.
func (p *pendingRecords) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.closed = true
}

func (p *pendingRecords) stopTimer() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.timer != nil {
		p.mu.timer.Stop()
	}
}

// countRejected counts a record of SendSync that failed before add.
func (p *pendingRecords) countRejected() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.failed++
}

func (p *pendingRecords) counts() (sent, failed int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.sent, p.mu.failed
}
