package replica

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchSession is the follower's side of a fetch session (KIP-227, Kafka's
// FetchSessionHandler). It mirrors the leader's cache, so that a request lists only
// the partitions that have changed.
type fetchSession struct {
	id      int32
	epoch   int32 // of the next request; 0 for a full fetch
	usesIDs bool
	moved   bool // some partition is; see followed.moved

	members int         // number of partitions being fetched
	dirty   []*followed // candidates for the next incremental request
	gone    []forgotten
	topics  []*followedTopic // of the request being encoded
}

// forgotten is a partition to remove from the leader's session.
type forgotten struct {
	topic string
	id    wire.UUID
	index int32
}

// include makes the leader read c from its current position.
func (s *fetchSession) include(c *followed) {
	c.moved, s.moved = true, true
	s.report(c)
}

// report lists c in the next request, with its current position.
func (s *fetchSession) report(c *followed) {
	if !c.member {
		c.member = true
		s.members++
	}
	if !c.dirty {
		c.dirty = true
		s.dirty = append(s.dirty, c)
	}
}

// forget removes c from the session.
func (s *fetchSession) forget(c *followed) {
	if c.member {
		c.member = false
		s.members--
	}
	if c.inSession {
		c.inSession = false
		s.gone = append(s.gone, forgotten{c.topic.name, c.topic.id, c.p.Index})
	}
}

// restart makes the next request a full fetch, which closes the old session.
func (s *fetchSession) restart() { s.epoch = 0 }

// advance moves to the epoch of the next incremental request.
func (s *fetchSession) advance() {
	if s.epoch++; s.epoch <= 0 {
		s.epoch = 1
	}
}

// sent clears the lists of the request that was encoded.
func (s *fetchSession) sent() {
	for _, t := range s.topics {
		t.sending = t.sending[:0]
	}
}

// fetchRequest holds what a Fetch request needs besides the session.
type fetchRequest struct {
	version  int16
	mode     wire.FetchMode
	wait     time.Duration
	minBytes int32 // applies if it exceeds replica.fetch.min.bytes
	maxBytes int32
	gone     []forgotten
}

// fetch sends one plain Fetch request and handles its response.
func (f *fetcher) fetch(ctx context.Context) error {
	now := time.Now()
	wait := f.untilNext(fetchWait(now.Sub(f.joined), f.m.cluster.Config.Load().Duration("replica.fetch.wait.max.ms")))
	gathering := f.response.gathering
	if gathering.bytes > 0 {
		wait = min(wait, gathering.wait)
	}
	ctx, ok := f.all.begin(ctx, f, inFlight{due: now.Add(wait), partitions: f.s.members, retry: f.failures > 0})
	if !ok {
		return nil // pending changes come first
	}
	defer f.all.end(f)

	version := f.version()

	// A session names its topics either by name or by id (KIP-516), so a change between the two needs a new one.
	if f.s.usesIDs != (version >= 13) {
		f.s.restart()
		f.s.usesIDs = version >= 13
	}

	full := f.s.epoch == 0
	f.collect(full)
	request := fetchRequest{version: version, wait: wait, maxBytes: f.responseBudget(), gone: f.collectGone(full)}
	request.minBytes = int32(min(gathering.bytes, int64(request.maxBytes)))
	if f.maxInFlight > 1 && version >= 12 {
		request.mode = wire.FetchPlain
	}

	f.s.moved = false
	f.awaitResponse()
	err := f.conn.RoundTrip(ctx, int16(kmsg.Fetch), version,
		func(b []byte) []byte { return f.appendFetch(b, request) },
		func(body []byte) error { return f.readFetch(body, version, full, now) })
	f.s.sent()
	if err != nil {
		f.s.restart()
		f.pipe.link = link{}
		return err
	}

	f.fetches.Add(1)
	if f.failures > 0 {
		f.m.o.Logger.Info("fetch from leader resumed", "leader", f.key.leader, "attempts", f.failures)
		f.failures = 0
	}
	return nil
}

// collect groups the partitions of the next request by topic.
func (f *fetcher) collect(full bool) {
	s := &f.s
	s.topics = s.topics[:0]
	put := func(c *followed) {
		if len(c.topic.sending) == 0 {
			s.topics = append(s.topics, c.topic)
		}
		c.topic.sending = append(c.topic.sending, c)
		c.inSession, c.moved = true, false
	}
	for _, c := range s.dirty {
		if c.dirty = false; c.member && !full {
			put(c)
		}
	}
	clear(s.dirty)
	s.dirty = s.dirty[:0]
	if !full {
		return
	}
	for _, t := range f.topics {
		for _, c := range t.parts {
			if c.inSession = false; c.member {
				put(c)
			}
		}
	}
}

// collectGone returns the partitions to remove from the leader's session. It omits
// those that were added back, because the leader applies removals last.
func (f *fetcher) collectGone(full bool) []forgotten {
	gone := f.s.gone
	f.s.gone = f.s.gone[:0]
	if full {
		return nil
	}
	left := gone[:0]
	for _, g := range gone {
		if t := f.topics[g.topic]; t != nil && t.id == g.id && t.parts[g.index] != nil && t.parts[g.index].member {
			continue
		}
		left = append(left, g)
	}
	return left
}

// appendFetch appends the body of a Fetch request to b. The request lists the partitions that collect
// has chosen, each with the position of its local log, and then those that leave the session.
func (f *fetcher) appendFetch(b []byte, request fetchRequest) []byte {
	c, v, gone := f.m.cluster.Config.Load(), request.version, request.gone
	flexible := v >= 12
	w := wire.Writer{B: b}

	// From version 15 on, the replica id is in a tagged field; see appendTags.
	if v < 15 {
		w.Int32(f.m.o.BrokerID)
	}
	w.Int32(int32(request.wait.Milliseconds()))
	w.Int32(max(request.minBytes, c.Int32("replica.fetch.min.bytes")))
	w.Int32(request.maxBytes)
	w.Int8(0) // read_uncommitted
	w.Int32(f.s.id)
	w.Int32(f.s.epoch)

	maxBytes := c.Int32("replica.fetch.max.bytes")
	w.Length(flexible, len(f.s.topics))
	for _, t := range f.s.topics {
		if v >= 13 {
			w.UUID(t.id)
		} else {
			w.String(flexible, t.name)
		}
		w.Length(flexible, len(t.sending))
		for _, c := range t.sending {
			w.Int32(c.p.Index)
			w.Int32(c.epoch)
			w.Int64(c.at.end)
			if v >= 12 {
				w.Int32(c.lastFetchedEpoch())
			}
			w.Int64(c.reportedStart())
			w.Int32(maxBytes)
			w.Tags(flexible)
		}
		w.Tags(flexible)
	}

	w.Length(flexible, len(gone))
	for _, g := range gone {
		if v >= 13 {
			w.UUID(g.id)
		} else {
			w.String(flexible, g.topic)
		}
		w.Length(flexible, 1)
		w.Int32(g.index)
		w.Tags(flexible)
	}

	w.String(flexible, "") // rack id, for consumers only
	if flexible {
		f.appendTags(&w, request)
	}
	return w.B
}

func (f *fetcher) appendTags(w *wire.Writer, request fetchRequest) {
	hasState, hasMode := request.version >= 15, request.mode != wire.FetchUntagged
	tags := uint32(0)
	for _, has := range []bool{hasState, hasMode} {
		if has {
			tags++
		}
	}
	w.Uvarint(tags)
	if hasState {
		w.Uvarint(1) // ReplicaState
		w.Uvarint(4 + 8 + 1)
		w.Int32(f.m.o.BrokerID)
		w.Int64(f.m.brokerEpoch())
		w.Tags(true)
	}
	if hasMode {
		w.Uvarint(wire.PipelineTag)
		w.Uvarint(1)
		w.Int8(int8(request.mode))
	}
}

// readFetch handles the response to a request sent at the given time. It updates the fetch session, and
// handles the result of each partition, which includes appending its records. Records alias body.
// full is set if the request was a full fetch, which creates a new session.
func (f *fetcher) readFetch(body []byte, v int16, full bool, sent time.Time) error {
	// Even an error shows that the leader responds, so it is not overdue; see OverdueLeaders.
	f.waited.Store(0)
	received := time.Now()
	f.response = responseSummary{}

	flexible := v >= 12
	r := wire.NewReader(body)
	r.Int32() // throttle time
	code := wire.Code(r.Int16())
	id := r.Int32()
	if r.Err() != nil {
		return r.Err()
	}
	if code != wire.None {
		return f.handleSessionError(code)
	}

	switch {
	case id == 0: // the leader created no session
		f.s.id, f.s.epoch = 0, 0
	case full:
		f.s.id, f.s.epoch = id, 1
	case f.pipe.conn == nil: // a pipeline advances when it sends
		f.s.advance()
	}

	for topics := r.Array(flexible, 3); topics > 0 && r.Err() == nil; topics-- {
		// t is nil for a topic that is not followed. Its partitions must still be read, to reach the next topic.
		var t *followedTopic
		if v >= 13 {
			t = f.ids[r.UUID()]
		} else {
			t = f.topics[string(r.String(flexible))]
		}
		for parts := r.Array(flexible, 16); parts > 0 && r.Err() == nil; parts-- {
			f.readPartition(&r, t, v)
		}
		r.Tags(flexible)
	}
	f.awaitAppends()

	// A leader that accepts pipelined fetches reports how long it held the request. Without that, its wait
	// for records would count toward the round trip, from which the depth of the pipeline is computed.
	held := time.Duration(-1)
	if flexible {
		r.EachTag(func(tag uint32, value []byte) {
			if tag == wire.PipelineTag && len(value) == 8 {
				held = time.Duration(binary.BigEndian.Uint64(value)) * time.Microsecond
			}
		})
	}
	f.pipe.responded(sent, received, held, f.response)
	return r.Err()
}

func (f *fetcher) readPartition(r *wire.Reader, t *followedTopic, v int16) {
	flexible := v >= 12
	index, code := r.Int32(), wire.Code(r.Int16())
	d := &f.in
	*d = partitionData{offset: -1, divergingEpoch: -1, divergingEndOffset: -1}
	d.hw = r.Int64()
	r.Int64() // last stable offset
	d.start = r.Int64()
	for aborted := r.NullableArray(flexible, 16); aborted > 0; aborted-- {
		r.Take(16)
		r.Tags(flexible)
	}
	r.Int32() // preferred read replica
	d.set = r.NullableBytes(flexible)

	if flexible {
		r.EachTag(func(tag uint32, value []byte) {
			if tag == 0 {
				diverging := wire.NewReader(value)
				d.divergingEpoch, d.divergingEndOffset = diverging.Int32(), diverging.Int64()
			}
			if tag == wire.PipelineTag && len(value) == 8 {
				d.offset = int64(binary.BigEndian.Uint64(value))
			}
		})
	}

	if r.Err() != nil || t == nil {
		return
	}
	f.response.records = f.response.records || len(d.set) > 0
	switch c := t.parts[index]; {
	case c == nil || !c.member || !c.inSession || c.moved:
	case c.appending: // the response lists it twice
	case f.pipe.conn != nil && code == wire.None && d.divergingEpoch < 0 && d.offset != c.at.end:
		f.s.include(c) // invariant 6
	default:
		d.offset = c.at.end
		f.response.gathering.add(c.p.log.Gathering(), len(d.set))
		f.handlePartition(c, code, d)
	}
}

// handleSessionError handles the top-level error code of a response.
func (f *fetcher) handleSessionError(code wire.Code) error {
	if f.s.epoch == 0 && f.s.id == 0 { // a new session would be rejected too: back off
		return fmt.Errorf("fetch: %w", code)
	}
	if f.s.epoch == 0 {
		f.s.id = 0
	}
	switch code {
	case wire.FetchSessionIDNotFound: // there is no session to close
		f.s.id = 0
	case wire.InvalidFetchSessionEpoch, wire.FetchSessionTopicIDError, wire.UnknownTopicID, wire.InconsistentTopicID:
	default:
		return fmt.Errorf("fetch: %w", code)
	}
	f.s.restart()
	return nil
}
