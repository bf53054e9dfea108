package history

import (
	"encoding/json"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
)

// This file records when the broker starts and stops.

// recordStart reads the files, so it may hang.
func (s *Service) recordStart(at int64) {
	s.note(eventreq.Event{Time: at, Kind: eventreq.Started, Resource: problem.Node(s.o.ID), Text: s.o.Release, LastSeen: s.lastSeen(at)})
	s.started.Store(true)
}

// recordStop records nothing for a startup that has failed.
func (s *Service) recordStop() {
	if s.started.Load() {
		s.note(eventreq.Event{Time: s.now(), Kind: eventreq.Stopped, Resource: problem.Node(s.o.ID)})
	}
}

// lastSeen returns the time of the previous run's last line if that run recorded no stop, and otherwise 0. A
// lone broker has no peer to note its absence. What cannot be read only makes the result 0 or earlier.
func (s *Service) lastSeen(started int64) int64 {
	var last eventreq.Event
	var seen int64
	_, _ = s.cluster.scan(func(at int64, body []byte) {
		var e eventreq.Event
		if json.Unmarshal(body, &e) != nil {
			return
		}
		if (e.Kind == eventreq.Started || e.Kind == eventreq.Stopped) && e.Time >= last.Time {
			last = e
		}
		if at < started {
			seen = max(seen, at)
		}
	})
	if last.Kind != eventreq.Started {
		return 0
	}

	_, _ = s.figures.scan(func(at int64, _ []byte) {
		if at < started {
			seen = max(seen, at)
		}
	})
	return max(seen, last.Time)
}
