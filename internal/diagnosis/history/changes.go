package history

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/sys/audit"
)

// This file turns the events of the audit log into changes.

// maxValueBytes bounds the values of one change, so that its line fits into maxPending however JSON escapes it.
const maxValueBytes = 128 << 10

// Audited stores an event of the audit log, whose callers have left out the secrets (invariant 6).
func (s *Service) Audited(a audit.Event) {
	if s == nil || a.Outcome == audit.Validated {
		return
	}

	host, _, _ := net.SplitHostPort(a.Address) // the broker itself has none
	e := newEntry(eventreq.Event{
		Time: s.now(), Kind: eventreq.Change, Resource: problem.Resource{Kind: problem.Kind(a.ResourceType), Name: a.Resource},
		User: a.Principal, Client: a.ClientID, Address: host, Text: a.Action, Routine: isRoutine(a) || s.isPurge(a, host),
	})
	e.FromBroker = a.FromBroker
	e.Values, e.Topics = boundedValues(a)
	if a.Outcome != audit.Success {
		e.Outcome = strings.TrimSpace(string(a.Outcome) + " " + a.Error)
	}
	// A part of a name could not be checked against the ACLs.
	if len(a.Resource) > audit.MaxText {
		e.Resource.Name, e.Values, e.Topics = eventreq.ValueHidden, nil, nil
	}
	s.store(e)
}

// isRoutine reports whether an event is none that an operator looks for. Anybody can cause rejections,
// and a tool that reconciles repeats its request, so neither may displace a change.
func isRoutine(a audit.Event) bool {
	rejected := a.Outcome == audit.Denied || a.Outcome == audit.Failed
	changedNothing := len(a.Values) > 0 && !slices.ContainsFunc(a.Values, mayHaveChanged)
	return a.Routine || a.FromBroker || rejected || changedNothing
}

// isPurge reports whether Kafka Streams has deleted records from a repartition topic that it is using. It does so
// twice a minute in each, which within days would displace all changes. Streams ends the id of its admin client in
// "-admin". That alone would not do, since any client may choose such an id. Neither would the use of the topic
// alone, since a person, a script or the web UI may share the application's user and host.
func (s *Service) isPurge(a audit.Event, host string) bool {
	kind, _ := topicname.OfStreams(a.Resource)
	if a.Action != "DeleteRecords" || kind != topicname.Repartition || !strings.HasSuffix(a.ClientID, "-admin") {
		return false
	}
	return s.o.Users.IsUsedBy(a.Resource, a.Principal, host, time.Now())
}

func mayHaveChanged(v audit.Value) bool {
	switch {
	case v.Old == "" || v.Old == audit.Hidden || strings.HasPrefix(v.Name, "subtract."):
		return true
	case len(v.Old) > audit.MaxText: // the two may differ in the part that is cut off
		return true
	case v.Text == audit.Deleted:
		return v.Old != audit.Unset
	}
	return v.Text != v.Old
}

// boundedValues returns the values that fit into a line, and the topics that those name.
func boundedValues(a audit.Event) (values []eventreq.Value, topics []string) {
	const overhead = 32
	size := 0
	for i, v := range a.Values {
		// The name counts twice, since it may add a topic.
		if size += overhead + 2*len(v.Name) + len(v.Old) + len(v.Text); size > maxValueBytes {
			values = append(values, eventreq.Value{Name: "omitted", New: fmt.Sprint(len(a.Values) - i)})
			break
		}
		values = append(values, eventreq.Value{Name: v.Name, Old: v.Old, New: newText(a, v)})
	}

	named := map[string]bool{}
	for _, v := range values {
		for _, topic := range topicsOfValue(v.Name) {
			named[topic] = true
		}
	}
	topics = slices.DeleteFunc(slices.Clone(a.Topics), func(topic string) bool { return !named[topic] })
	slices.Sort(topics)
	return values, slices.Compact(topics)
}

// newText gives the audit log's words for a removal the meanings of package eventreq.
func newText(a audit.Event, v audit.Value) string {
	switch {
	case v.Text == audit.Deleted && a.ResourceType != "user": // a config or a quota
		return eventreq.ValueDefault
	case v.Text == "delete" && a.ResourceType == "group" && strings.HasPrefix(v.Name, "offset"):
		return eventreq.ValueDeleted
	}
	return v.Text
}

// topicsOfValue returns what the topic may be in the name of a value, such as offset.TOPIC-0 or error.TOPIC.
func topicsOfValue(name string) []string {
	_, rest, _ := strings.Cut(name, ".")
	return topicsOfWord(rest)
}
