package delivery

import (
	"maps"
	"math"
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/sys/admission"
)

// The special epochs of a share session.
const (
	OpenEpoch  = 0
	CloseEpoch = -1
)

type sessionKey struct{ group, member string }

// Session is the partitions that a member fetches from this broker.
type Session struct {
	// Done is closed when the session has ended or was replaced.
	Done chan struct{}

	m   *Manager
	key sessionKey

	// Guarded by Manager.mu.
	epoch      int32 // of the next request
	order      []Key
	partitions map[Key]*Partition // nil until a fetch has opened it
	turn       int
	claim      admission.Claim
	charged    int // the entries that claim pays for
}

// Open starts a member's session in place of any earlier one, whose locks the member
// keeps. The session is closed when gone is.
func (m *Manager) Open(group, member string, gone <-chan struct{}) (*Session, wire.Code) {
	s := &Session{Done: make(chan struct{}), m: m, key: sessionKey{group, member}, epoch: 1, partitions: map[Key]*Partition{}}
	m.mu.Lock()
	defer m.mu.Unlock()
	if old := m.mu.sessions[s.key]; old != nil {
		old.endLocked()
	}

	full := len(m.mu.sessions) >= m.o.MaxSessions
	if full {
		m.history.reach(sessionLimit)
	}
	if m.mu.closed || full || !m.admit(&s.claim, sessionCost+len(group)) {
		return nil, wire.ShareSessionLimitReached
	}

	m.mu.sessions[s.key] = s
	m.running.Go(func() {
		select {
		case <-gone:
			s.Close()
		case <-s.Done:
		case <-m.ctx.Done():
		}
	})
	return s, wire.None
}

// Continue returns the session of a request with this epoch, and advances the epoch.
func (m *Manager) Continue(group, member string, epoch int32) (*Session, wire.Code) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.mu.sessions[sessionKey{group, member}]
	switch {
	case s == nil:
		return nil, wire.ShareSessionNotFound
	case epoch == CloseEpoch:
	case epoch != s.epoch:
		return nil, wire.InvalidShareSessionEpoch
	default:
		s.epoch = epoch%math.MaxInt32 + 1
	}
	return s, wire.None
}

func (s *Session) endedLocked() bool { return s.m.mu.sessions[s.key] != s }

func (s *Session) endLocked() {
	delete(s.m.mu.sessions, s.key)
	for _, p := range s.partitions {
		p.leaveLocked()
	}
	s.order, s.partitions = nil, nil
	s.claim.Release()
	close(s.Done)
}

// leaveLocked needs Manager.mu. p may be nil.
func (p *Partition) leaveLocked() {
	if p == nil {
		return
	}
	if p.users--; p.users == 0 {
		p.kick.Wake()
	}
}

// Close ends the session and releases the member's records, also in partitions that the
// session has forgotten.
func (s *Session) Close() {
	s.m.mu.Lock()
	if s.endedLocked() {
		s.m.mu.Unlock()
		return
	}
	s.endLocked()
	all := slices.Collect(maps.Values(s.m.mu.groups[s.key.group]))
	s.m.mu.Unlock()
	for _, p := range all {
		p.Release(s.key.member)
	}
}

// Update adds and removes partitions. It reports false if there is no memory for them.
func (s *Session) Update(add, forget []Key) bool {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if s.endedLocked() {
		return true
	}

	for _, k := range add {
		if _, ok := s.partitions[k]; ok {
			continue
		}
		if len(s.order) == s.charged {
			if !s.m.admit(&s.claim, entryCost) {
				return false
			}
			s.charged++
		}
		k.Group = s.key.group // so that the request's copy is not kept
		s.partitions[k], s.order = nil, append(s.order, k)
	}

	for _, k := range forget {
		s.partitions[k].leaveLocked()
		delete(s.partitions, k)
	}
	if len(forget) > 0 {
		s.order = slices.DeleteFunc(s.order, func(k Key) bool { _, ok := s.partitions[k]; return !ok })
	}

	if len(s.order) < s.charged/2 {
		s.shrinkLocked()
	}
	return true
}

// shrinkLocked frees the memory of forgotten partitions, which a map would keep.
func (s *Session) shrinkLocked() {
	s.order, s.partitions, s.charged = slices.Clone(s.order), maps.Collect(maps.All(s.partitions)), len(s.order)
	s.claim.Release()
	s.m.o.Memory.Charge(&s.claim, int64(sessionCost+len(s.key.group)+s.charged*entryCost))
}

// Without returns the session's partitions other than these.
func (s *Session) Without(keys []Key) []Key {
	s.m.mu.Lock()
	rest := maps.Clone(s.partitions)
	s.m.mu.Unlock()
	for _, k := range keys {
		delete(rest, k)
	}
	return slices.Collect(maps.Keys(rest))
}

// Keys returns the session's partitions. Each call starts at the next one, so that a
// busy partition cannot starve the others.
func (s *Session) Keys() []Key {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.turn = (s.turn + 1) % max(1, len(s.order))
	return slices.Concat(s.order[s.turn:], s.order[:s.turn])
}

// Partition returns the share partition for one of the session's keys, whose replica r
// leads. It is nil if the key has left the session or there is no memory.
func (s *Session) Partition(k Key, r *replica.Partition) *Partition {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	p, ok := s.partitions[k]
	if ok && (p == nil || p.isClosed()) {
		if p = s.m.openLocked(k, r); p != nil {
			p.users++
		}
		s.partitions[k] = p
	}
	return p
}
