package restproxy

import (
	"sync"
	"time"
)

// oldAfter is how long a request waits for the brokers before it is old. It outlasts the failover of a
// frozen leader, which takes 3.5 s and up to 1.5 s more to reach the proxy, so a burst survives that.
const oldAfter = 7 * time.Second

// backlog knows which requests are old. A request is old once it has been sent for oldAfter without an
// acknowledgement. So are all the requests of a stream that has had no acknowledgement for that long, or
// only throttled ones: each new one would otherwise take room for oldAfter too.
type backlog struct {
	mu struct {
		sync.Mutex
		byStream map[stream]*flow // has no empty ones
	}
}

// flow has the requests of one stream. It is guarded by the lock of backlog.
type flow struct {
	requests   map[*progress]struct{}
	delivering int       // how many of them have their whole body, and wait for the brokers
	since      time.Time // the last acknowledgement without a throttle, or when delivering left 0
}

// progress is one request in the backlog. Any goroutine may call its methods.
type progress struct {
	backlog *backlog
	stream  stream
	flow    *flow
	memory  *claim

	// These are guarded by the lock of backlog.
	since   time.Time // the last acknowledgement, or the start of the delivery; zero outside it
	gaveWay bool      // it is about to end, so no other need give way in its place
}

// share is how much old requests may hold of something that others need.
type share struct {
	limit int64
	held  func(*progress) int64
}

func newBacklog() *backlog {
	b := &backlog{}
	b.mu.byStream = map[stream]*flow{}
	return b
}

// add begins to follow a request. The caller must remove it.
func (b *backlog) add(s stream, memory *claim) *progress {
	b.mu.Lock()
	defer b.mu.Unlock()
	f := b.mu.byStream[s]
	if f == nil {
		f = &flow{requests: map[*progress]struct{}{}}
		b.mu.byStream[s] = f
	}

	p := &progress{backlog: b, stream: s, flow: f, memory: memory}
	f.requests[p] = struct{}{}
	return p
}

// remove may be called again.
func (p *progress) remove() {
	p.backlog.mu.Lock()
	defer p.backlog.mu.Unlock()
	if _, ok := p.flow.requests[p]; !ok {
		return
	}

	if delete(p.flow.requests, p); len(p.flow.requests) == 0 {
		delete(p.backlog.mu.byStream, p.stream)
	}
}

// beginDelivery starts the clocks. The time of an upload does not count, so a burst over a slow network is not old.
func (p *progress) beginDelivery() {
	p.backlog.mu.Lock()
	defer p.backlog.mu.Unlock()
	p.since = time.Now()
	if p.flow.delivering++; p.flow.delivering == 1 {
		p.flow.since = p.since
	}
}

func (p *progress) endDelivery() {
	p.backlog.mu.Lock()
	defer p.backlog.mu.Unlock()
	p.since = time.Time{}
	p.flow.delivering--
}

// acknowledge records that a leader has stored a batch, or rejected records for good. It is called only during the delivery.
func (p *progress) acknowledge(throttled bool) {
	p.backlog.mu.Lock()
	defer p.backlog.mu.Unlock()
	p.since = time.Now()
	if !throttled {
		p.flow.since = p.since
	}
}

func (p *progress) isOldLocked(now time.Time) bool {
	waits := !p.since.IsZero() && now.Sub(p.since) >= oldAfter
	streamWaits := p.flow.delivering > 0 && now.Sub(p.flow.since) >= oldAfter
	return (waits || streamWaits) && !p.gaveWay
}

// isExcess reports whether other old requests fill a share, and this one's stream is to blame.
func (p *progress) isExcess(s share) bool {
	p.backlog.mu.Lock()
	defer p.backlog.mu.Unlock()
	return p.isExcessLocked(s, time.Now())
}

// giveWay reports whether the request is old and in excess of a share. If so, the caller must end it.
func (p *progress) giveWay(s share) bool {
	p.backlog.mu.Lock()
	defer p.backlog.mu.Unlock()

	now := time.Now()
	if !p.isOldLocked(now) || s.held(p) == 0 || !p.isExcessLocked(s, now) {
		return false
	}
	p.gaveWay = true
	return true
}

// isExcessLocked blames the streams that hold at least the average. A limit for each stream would not do,
// since one dead broker holds up many topics and senders, which then fill the proxy together.
func (p *progress) isExcessLocked(s share, now time.Time) bool {
	var total, own, streams int64
	for _, f := range p.backlog.mu.byStream {
		var held int64
		for other := range f.requests {
			if other != p && other.isOldLocked(now) {
				held += s.held(other)
			}
		}

		total += held
		if held > 0 {
			streams++
		}
		if f == p.flow {
			own = held
		}
	}

	if p.isOldLocked(now) {
		own += s.held(p)
	}
	return total >= s.limit && own*streams >= total
}
