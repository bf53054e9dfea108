package api

import (
	"sync"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/service/coldread"
	"barnabas/internal/service/fetchsession"
)

// fetchSession holds a client's partitions (KIP-227), so that a request lists only changes and
// its cost is proportional to them. Its active request owns the unguarded fields.
type fetchSession struct {
	fetchsession.Session
	set    fetchSet
	byName map[string]map[int32]*fetchPartition
	byID   map[wire.UUID]map[int32]*fetchPartition

	coldTurns coldread.Turns

	mu struct {
		sync.Mutex // not held while the cache is called or a partition is read
		busy       bool
		queue      []*fetching // requests waiting for the active one to complete
		gone       bool        // ended or evicted
	}
}

// createSession makes a session of a full fetch's partitions, with f as its active request.
// If the cache is full, f continues without a session.
func (f *fetching) createSession() {
	session := &fetchSession{
		byName: make(map[string]map[int32]*fetchPartition),
		byID:   make(map[wire.UUID]map[int32]*fetchPartition),
	}
	session.mu.busy = true
	added := f.b.Fetches.Add(&session.Session, fetchsession.Options{
		Contents: session, Partitions: len(f.own.list), UsesIDs: f.q.Version >= 13, Follower: f.fromFollower(),
		Broker: fetchsession.Broker{ID: f.replica, Epoch: f.brokerEpoch},
	})
	if !added {
		return
	}
	session.set.list = f.own.list
	f.own.list = nil
	session.set.persistent = true
	for _, p := range session.set.list {
		p.set = &session.set
		session.index(p)
	}
	session.set.subscribe()
	f.session = session
	f.set = &session.set
	f.sessionID = session.ID()
}

// enterSession makes f the active request of its session, now or when the preceding request
// completes.
func (f *fetching) enterSession(body wire.Reader) {
	session, found := f.b.Fetches.Find(f.sessionID).(*fetchSession)
	if !found {
		f.reject(wire.FetchSessionIDNotFound)
		return
	}
	if f.mode.Pipelined() && session.OfFollower() {
		f.arriveAhead(session, body)
	}
	f.session, f.body = session, body
	session.mu.Lock()
	switch {
	case session.mu.gone:
		session.mu.Unlock()
		f.session = nil
		f.reject(wire.FetchSessionIDNotFound)
	case session.mu.busy:
		f.wait.queued = true
		f.q.Cancel = func() { f.cancelQueued(session) }
		session.mu.queue = append(session.mu.queue, f)
		session.mu.Unlock()
	default:
		session.mu.busy = true
		session.mu.Unlock()
		f.turn()
	}
}

// turn starts a request that has become its session's active one.
func (f *fetching) turn() {
	s := f.session
	activity := s.OfFollower() && !f.mode.Pipelined() && f.fromFollower() // a pipelined request counted on arrival
	code := s.Advance(f.epoch, f.q.Version >= 13, activity)
	if code != wire.None {
		f.session = nil
		s.leave()
		f.reject(code)
		return
	}
	if f.mode == wire.FetchPlain {
		s.set.endDrain()
	}
	s.update(f)
	if f.wait.queued {
		f.q.ReleaseFrame()
	}
	s.mu.Lock()
	f.set = &s.set
	if f.wait.cancelled {
		f.maxWait = 0
	}
	s.mu.Unlock()
	if s.set.empty() { // as in Kafka, an empty session ends and the request completes at once
		f.b.Fetches.End(s.ID())
		f.sessionID = 0
	}
	f.tryComplete()
}

// update adds and changes the partitions that the request names, and removes
// those that it forgets.
func (s *fetchSession) update(f *fetching) {
	flexible := f.q.Flexible
	r := &f.body
	for range r.Array(flexible, 3) {
		name, id := f.readTopic(r)
		var t *replica.Topic
		var topic string
		for range r.Array(flexible, 16) {
			var now fetchPartition
			f.readPartition(r, &now)
			p := s.find(name, id, now.index)
			if p == nil {
				if t == nil && topic == "" {
					t, topic = f.findTopic(name, id)
				}
				p = s.set.add()
				p.topic, p.id, p.index = topic, id, now.index
				if t != nil {
					p.part = t.Partition(p.index)
				}
				s.index(p)
			}

			if f.replica >= 0 && p.leaderEpoch != now.leaderEpoch {
				p.told = false // the follower may have dropped a response of the old epoch
			}
			p.offset, p.maxBytes, p.leaderEpoch, p.fetchEpoch = now.offset, now.maxBytes, now.leaderEpoch, now.fetchEpoch
			p.logStart = now.logStart
			if !f.mode.Pipelined() {
				p.rewind()
			}

			if p.part != nil && !p.sub.Subscribed() {
				p.sub.Follower = f.replica >= 0 // read by the partition from then on
				p.part.Subscribe(&p.sub)
			}
			s.set.mark(p)
		}
		r.Tags(flexible)
	}

	size := len(s.set.list)
	for range r.Array(flexible, 3) {
		name, id := f.readTopic(r)
		for range r.Array(flexible, 4) {
			if p := s.find(name, id, r.Int32()); p != nil {
				s.forget(p)
			}
		}
		r.Tags(flexible)
	}

	if len(s.set.list) < size {
		s.set.dropRemoved()
	}
	s.SetSize(len(s.set.list))
}

func (s *fetchSession) find(name []byte, id wire.UUID, index int32) *fetchPartition {
	if s.UsesIDs() {
		return s.byID[id][index]
	}
	return s.byName[string(name)][index]
}

func (s *fetchSession) index(p *fetchPartition) {
	if s.UsesIDs() {
		indexIn(s.byID, p.id, p)
	} else {
		indexIn(s.byName, p.topic, p)
	}
}

func indexIn[K comparable](m map[K]map[int32]*fetchPartition, key K, p *fetchPartition) {
	of := m[key]
	if of == nil {
		of = make(map[int32]*fetchPartition)
		m[key] = of
	}
	of[p.index] = p
}

func (s *fetchSession) forget(p *fetchPartition) {
	s.set.remove(p)
	if s.UsesIDs() {
		forgetIn(s.byID, p.id, p.index)
	} else {
		forgetIn(s.byName, p.topic, p.index)
	}
}

func forgetIn[K comparable](m map[K]map[int32]*fetchPartition, key K, index int32) {
	if delete(m[key], index); len(m[key]) == 0 {
		delete(m, key)
	}
}

// recordSent records the values sent to the client.
func (s *fetchSession) recordSent(results []fetched, pipelined bool) {
	for i := range results {
		d := &results[i]
		d.of.told = d.diverging.Epoch < 0 // a follower ignores the offsets beside a diverging epoch
		d.of.hw, d.of.lso, d.of.start = d.hw, d.lso, d.start
		if d.of.toldAhead = pipelined; pipelined && d.size() > 0 {
			d.of.next = d.next
		}
	}
}

// leave ends the active request and starts the next, on that request's writing
// goroutine.
func (s *fetchSession) leave() {
	s.mu.Lock()
	if len(s.mu.queue) > 0 {
		next := s.mu.queue[0]
		s.mu.queue = s.mu.queue[1:]
		s.mu.Unlock()
		next.q.Later(func(*Request) { next.turn() })
		return
	}
	s.mu.busy = false
	gone := s.mu.gone
	s.mu.Unlock()
	if gone {
		s.set.unsubscribe()
	}
}

// Retire ends a session that was removed from the cache. Its active request completes;
// queued ones get FETCH_SESSION_ID_NOT_FOUND.
func (s *fetchSession) Retire() {
	s.mu.Lock()
	s.mu.gone = true
	busy := s.mu.busy
	s.mu.Unlock()
	if !busy {
		s.set.unsubscribe()
	}
}
