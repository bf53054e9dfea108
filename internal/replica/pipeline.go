package replica

import (
	"context"
	"errors"
	"time"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// With one Fetch in flight, a record that just misses a response waits a round trip for
// the next request. So a fetcher keeps several waiting at a distant Barnabas leader,
// each of which continues where the previous response ended (wire.FetchAhead).
//
// Only appends are pipelined. For anything else (a partition joins, leaves, fails, is
// throttled or must be read from another offset) the fetcher drains the pipeline, and a
// plain Fetch states its position again.
type pipeline struct {
	conn     *peer.Pipeline // nil: no request is in flight
	version  int16
	sent     []sentAhead // oldest first
	bytes    int32       // the sum of their maxBytes
	draining bool        // wire.FetchDrain was sent

	offered bool // the leader's last response had wire.PipelineTag
	flowing bool // the last response had records, and none for a replica that may be throttled
	window  int  // requests to keep in flight; grows by one per response up to depth
	link    link
	logged  bool // that this fetcher pipelines
}

type sentAhead struct {
	at       time.Time
	maxBytes int32
}

// link estimates how many requests are worth having in flight.
type link struct {
	roundTrip time.Duration // the shortest seen on this connection; 0 if unknown
	handling  time.Duration // moving average of the time to append a response
}

// minSpacing is the least time between responses that a pipeline aims at. A leader that
// is nearer than this gets plain fetches, whose responses are fewer and larger.
const minSpacing = 500 * time.Microsecond

// The leader times a request's wait on its own clock, which may gain one part in
// clockTolerance. No sample may be too low, because the shortest is kept.
const clockTolerance = 1000

func (l *link) observe(roundTrip, handling time.Duration) {
	if roundTrip = max(roundTrip, 1); l.roundTrip == 0 || roundTrip < l.roundTrip {
		l.roundTrip = roundTrip
	}
	l.handling += (handling - l.handling) / 8
}

// depth is the number of responses that the follower can handle in a round trip. More
// would only queue, for example behind the fsyncs of flush.messages.
func (l *link) depth(limit int) int {
	return min(limit, 1+int(l.roundTrip/max(l.handling, minSpacing)))
}

func (f *fetcher) depth() int { return f.pipe.link.depth(f.maxInFlight) }

// steady reports whether the next request may be pipelined.
func (f *fetcher) steady() bool {
	s, p := &f.s, &f.pipe
	if depth := f.depth(); depth == 1 || len(p.sent) > 2*depth { // each response needs a request, so only a drain shrinks the window
		return false
	}
	if len(f.toTruncate) > 0 { // they need the connection
		return false
	}
	return p.offered && p.flowing && s.epoch != 0 && s.members > 0 && !s.moved && len(s.gone) == 0 && len(f.full) == 0
}

// openPipeline starts a pipeline if that is useful, and reports whether one is open.
func (f *fetcher) openPipeline() bool {
	p := &f.pipe
	if p.conn == nil && f.steady() && f.s.usesIDs == (f.version() >= 13) {
		p.version = f.version()
		p.conn = f.conn.Pipeline(int16(kmsg.Fetch), p.version)
		if !p.logged {
			p.logged = true
			f.m.o.Logger.Info("pipelining fetches to a distant leader", "leader", f.key.leader, "round_trip", p.link.roundTrip, "depth", f.depth())
		}
	}
	return p.conn != nil
}

// fetchAhead sends the requests that are due and handles at most one response. When the fetcher needs a
// plain Fetch again, it drains the pipeline over several calls, and closes it after the last response.
// An error closes the pipeline at once.
//
// The pipeline keeps several fetches waiting at a distant leader, so that a record that just misses a response does
// not wait a round trip for the next request. It carries only appends. Any other change, such as a partition that
// joins or must truncate, makes steady false and needs a plain Fetch.
func (f *fetcher) fetchAhead(ctx context.Context) error {
	p := &f.pipe
	if f.s.epoch == 0 { // the session is void
		f.closePipeline()
		return nil
	}

	// Closing the pipeline with requests in flight would cost the connection. FetchDrain instead makes the
	// leader respond to all of them now. A connection whose SASL session must be renewed is drained too.
	if !p.draining && (!f.steady() || p.conn.Expiring()) {
		p.draining = true
		f.sendAhead(wire.FetchDrain, max(f.responseBudget()-p.bytes, 0))
	}

	// The hour stands for no deadline: Receive fails after replica.socket.timeout.ms without progress.
	until, flight := time.Now().Add(time.Hour), inFlight{due: time.Now(), partitions: f.s.members}
	if !p.draining {
		f.fillWindow()
		until, flight.retry = time.Now().Add(f.untilNext(time.Hour)), true // an interruption costs nothing
	}

	ctx, ok := f.all.begin(ctx, f, flight)
	if !ok {
		// The fetcher applies its pending changes first.
		return nil
	}
	defer f.all.end(f)

	f.awaitResponse()
	body, err := p.conn.Receive(ctx, until)
	if errors.Is(err, peer.ErrNotYet) {
		if !p.draining {
			return nil
		}
		err = context.Canceled // changes have waited too long for the drain
	}

	if err == nil {
		first := p.sent[0]
		p.sent, p.bytes = p.sent[1:], p.bytes-first.maxBytes
		err = f.readFetch(body, p.version, false, first.at)
		f.fetches.Add(1)
	}

	// After an error, the follower does not know which requests the leader has handled, so the next one is a
	// full fetch. The round trip is measured again, because the next connection may have another.
	if err != nil {
		f.s.restart()
		p.link = link{}
	}
	if err != nil || len(p.sent) == 0 && (p.draining || !f.steady()) {
		f.closePipeline()
	}
	return err
}

func (f *fetcher) responseBudget() int32 {
	return f.m.cluster.Config.Load().Int32("replica.fetch.response.max.bytes")
}

// fillWindow sends requests while the window and the budget allow (invariant 14).
func (f *fetcher) fillWindow() {
	p, depth, budget := &f.pipe, f.depth(), f.responseBudget()
	p.window = min(max(p.window, 2), depth)
	for share := budget / int32(depth); len(p.sent) < p.window && p.bytes <= budget-share; {
		f.sendAhead(wire.FetchAhead, share)
	}
	if len(f.s.dirty) > 0 && len(p.sent) < f.maxInFlight { // acknowledgements never wait for the window
		f.sendAhead(wire.FetchAhead, min(budget/int32(depth), budget-p.bytes))
	}
}

func (f *fetcher) sendAhead(mode wire.FetchMode, maxBytes int32) {
	p := &f.pipe
	request := fetchRequest{version: p.version, mode: mode, maxBytes: maxBytes, wait: f.m.cluster.Config.Load().Duration("replica.fetch.wait.max.ms")}
	if f.s.topics = f.s.topics[:0]; mode == wire.FetchAhead {
		f.collect(false)
	}
	sent := time.Now() // not later, or a pause here would make the round trip look short
	p.conn.Send(func(b []byte) []byte { return f.appendFetch(b, request) })
	f.s.sent()
	f.s.advance()
	p.sent, p.bytes = append(p.sent, sentAhead{sent, maxBytes}), p.bytes+maxBytes
}

func (f *fetcher) closePipeline() {
	if p := &f.pipe; p.conn != nil {
		p.conn.Close()
		p.conn, p.sent, p.bytes, p.draining, p.offered = nil, nil, 0, false, false // a plain request is next
	}
}

// responded updates the pipeline after a response of either kind. held is negative if
// the leader did not send it.
func (p *pipeline) responded(sent, received time.Time, held time.Duration, r responseSummary) {
	p.offered, p.flowing = held >= 0, r.records && !r.throttled
	if !p.offered {
		return
	}
	handling := p.link.handling
	if r.records {
		handling = time.Since(received)
		p.window++
	} else if !p.draining {
		p.window = 0
	}
	p.link.observe(received.Sub(sent)-held+held/clockTolerance, handling)
}

// responseSummary describes the response being handled.
type responseSummary struct {
	records   bool
	throttled bool // some were for a throttled replica that is not in sync
	gathering gathering
}
