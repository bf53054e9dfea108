package history

import (
	"cmp"
	"encoding/json"
	"slices"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
)

// The bounds on the events of a response, which keeps the newest.
const (
	maxEvents     = 5000
	maxEventBytes = 4 << 20
)

// eventList has the latest version of each event that a request selects and its caller may see.
type eventList struct {
	viewer *viewer
	in     eventreq.Request
	events []eventreq.Event
	index  map[int64]int // of events, by entry.ID
}

func (s *Service) collectEvents(out *eventreq.Response, v *viewer, in eventreq.Request, scan func(*journal, visitor) int64) {
	list := eventList{viewer: v, in: in, index: map[int64]int{}}
	open := s.openEpisodes(out.Now) // first, since one may end during the scan

	journals := []*journal{s.cluster, s.changes, s.groups, s.logins}
	if in.All {
		journals = append(journals, s.routine)
	}
	for _, j := range journals {
		first := out.Now
		displaced := scan(j, func(at int64, body []byte) {
			first = min(first, at)

			// No event ends after its line was added, but one that lasts begins long before.
			var e entry
			if at >= in.Since && json.Unmarshal(body, &e) == nil && e.Kind != "" {
				list.add(e)
			}
		})
		out.Begins = max(out.Begins, displaced)
		if j == s.cluster && displaced == 0 { // its first line is the first start with a history
			out.Begins = first
		}
	}
	for _, e := range open {
		list.add(e)
	}

	all := list.events
	slices.SortStableFunc(all, func(a, b eventreq.Event) int { return cmp.Compare(a.Time, b.Time) })
	out.Events = newestThatFit(all[max(0, len(all)-maxEvents):], maxEventBytes)
	out.Truncated = len(out.Events) < len(all)
}

// add selects by what the caller sees, so that a selection cannot probe for what is hidden.
func (l *eventList) add(stored entry) {
	if max(stored.Time, stored.Until) < l.in.Since || stored.Time > l.in.Until {
		return
	}
	e, visible := l.viewer.event(stored)
	if !visible || !selects(l.in, e) {
		return
	}

	i, known := l.index[stored.ID]
	if !known {
		l.index[stored.ID] = len(l.events)
		l.events = append(l.events, e)
	} else if old := l.events[i]; e.Until > old.Until || e.Until == old.Until && e.Count >= old.Count && old.Open {
		l.events[i] = e
	}
}

func selects(in eventreq.Request, e eventreq.Event) bool {
	ofTopic := in.Topic == "" || e.Resource == problem.Topic(in.Topic) || slices.Contains(e.Topics, in.Topic)
	ofGroup := in.Group == "" || e.Resource == problem.Resource{Kind: problem.KindGroup, Name: in.Group}
	ofUser := in.User == "" || e.User == in.User || e.User == "User:"+in.User
	return ofTopic && ofGroup && ofUser
}
