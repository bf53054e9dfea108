package history

import (
	"bytes"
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

	// A line that lacks the name of the selected topic or group need not be decoded.
	var name []byte
	if selected := cmp.Or(in.Topic, in.Group); selected != "" {
		name, _ = json.Marshal(selected) // a string cannot fail
	}

	journals := []*journal{s.cluster, s.changes, s.groups, s.logins}
	if in.All {
		journals = append(journals, s.routine)
	}
	var lines []line
	for _, j := range journals {
		first := out.Now
		displaced := scan(j, func(at int64, body []byte) {
			first = min(first, at)

			// No event ends after its line was added, but one that lasts begins long before.
			if at >= in.Since && bytes.Contains(body, name) {
				lines = append(lines, line{at, bytes.Clone(body)})
			}
		})
		out.Begins = max(out.Begins, displaced)
		if j == s.cluster && displaced == 0 { // its first line is the first start with a history
			out.Begins = first
		}
	}
	for _, e := range slices.Backward(open) {
		list.add(e)
	}
	list.addNewest(lines)

	all := list.events
	slices.Reverse(all)
	slices.SortStableFunc(all, func(a, b eventreq.Event) int { return cmp.Compare(a.Time, b.Time) })
	out.Events = newestThatFit(all[max(0, len(all)-maxEvents):], maxEventBytes)
	out.Truncated = len(out.Events) < len(all)
}

// line is one of a journal, not yet decoded.
type line struct {
	at   int64
	body []byte
}

// addNewest stops when the response is full. Full journals have several times as many events as it can take.
func (l *eventList) addNewest(lines []line) {
	const countEvery = 500
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(a.at, b.at) })
	for i, next := range slices.Backward(lines) {
		if i%countEvery == 0 && l.countAfter(next.at) > maxEvents { // no event begins after its line was added
			return
		}
		var e entry
		if json.Unmarshal(next.body, &e) == nil && e.Kind != "" {
			l.add(e)
		}
	}
}

func (l *eventList) countAfter(at int64) (count int) {
	for i := range l.events {
		if l.events[i].Time > at {
			count++
		}
	}
	return count
}

// add takes the newest first. It selects by what the caller sees, so that a selection cannot probe for what is hidden.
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
	} else if !continues(l.events[i], e) {
		l.events[i] = e
	}
}

// continues reports whether one version of an event replaces another.
func continues(later, earlier eventreq.Event) bool {
	return later.Until > earlier.Until || later.Until == earlier.Until && later.Count >= earlier.Count && earlier.Open
}

func selects(in eventreq.Request, e eventreq.Event) bool {
	ofTopic := in.Topic == "" || e.Resource == problem.Topic(in.Topic) || slices.Contains(e.Topics, in.Topic)
	ofGroup := in.Group == "" || e.Resource == problem.Resource{Kind: problem.KindGroup, Name: in.Group}
	ofUser := in.User == "" || e.User == in.User || e.User == "User:"+in.User
	return ofTopic && ofGroup && ofUser
}
