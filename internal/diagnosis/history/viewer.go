package history

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
)

// viewer decides what one caller may learn (invariant 6). It asks the ACLs by name, so they also protect what
// has been deleted. It belongs to one goroutine.
type viewer struct {
	caller      command.Caller
	redact      func() func(survey.Finding) survey.Finding // built once, since it checks every topic
	topicExists func(name string) bool

	// A week of figures repeats the same questions thousands of times.
	seen      map[guard]bool
	outsiders map[[3]string]bool
}

// guard is a resource on which a caller needs Describe.
type guard struct {
	kind command.Resource
	name string
}

func (s *Service) newViewer(caller command.Caller) *viewer {
	return &viewer{
		caller:      caller,
		redact:      sync.OnceValue(func() func(survey.Finding) survey.Finding { return s.o.Redact(caller) }),
		topicExists: func(name string) bool { return s.o.Metadata.Topic(name) != nil },
		seen:        map[guard]bool{},
		outsiders:   map[[3]string]bool{},
	}
}

// guardOf returns the Cluster for what the access to the command already covers.
func guardOf(e eventreq.Event) guard {
	name := e.Resource.Name
	switch e.Resource.Kind {
	case problem.KindTopic, problem.KindGroup, problem.KindTransactionalID, problem.KindTeam:
		return guard{command.Resource(e.Resource.Kind), name}
	case problem.KindSubject: // the registry applies the ACLs of the subject's topic
		if topic, isKey := strings.CutSuffix(name, "-key"); isKey {
			return guard{command.Topic, topic}
		}
		return guard{command.Topic, strings.TrimSuffix(name, "-value")}
	}
	return guard{kind: command.Cluster}
}

// sees reports whether the caller may describe a resource. An insider sees only its team, with its topics and groups.
func (v *viewer) sees(g guard) bool {
	sees, known := v.seen[g]
	switch {
	case known:
		return sees
	case v.caller.Confined:
		sees = v.caller.SeesInside(g.kind, g.name)
	default:
		sees = g.kind == command.Cluster || v.caller.MayDescribe(g.kind, g.name)
	}
	v.seen[g] = sees
	return sees
}

// isOutsider reports whether an insider must not learn who used its topic or group. A login's groups are not
// stored, so a user who is an insider only through those counts as an outsider.
func (v *viewer) isOutsider(user, host, name string) bool {
	if !v.caller.Confined || user == "" || user == v.caller.Principal {
		return false
	}

	key := [3]string{user, host, name}
	outside, known := v.outsiders[key]
	if !known {
		outside = !v.caller.Other(user, host, nil).IsInsider(name)
		v.outsiders[key] = outside
	}
	return outside
}

// event returns the part of an event that the caller may see. It changes nothing that stored refers to.
func (v *viewer) event(stored entry) (e eventreq.Event, visible bool) {
	e = stored.Event
	g := guardOf(e)
	if !v.sees(g) || !v.seesACL(e) {
		return e, false
	}
	if v.caller.Confined && stored.FromBroker || v.isOutsider(e.User, e.Address, g.name) {
		e.User, e.Client, e.Address = eventreq.Outsider, "", ""
	}

	hiddenTopics := v.hiddenAmong(e.Topics)
	if e.Kind != eventreq.Change {
		e.Text = v.cause(stored)
		return e, len(hiddenTopics) == 0
	}

	// The change of a group stays, since the group's owner needs it, but not its offsets in hidden topics.
	isHidden := func(topic string) bool { return hiddenTopics[topic] }
	e.Topics = slices.DeleteFunc(slices.Clone(e.Topics), isHidden)
	e.Values = slices.DeleteFunc(slices.Clone(e.Values), func(value eventreq.Value) bool {
		return slices.ContainsFunc(topicsOfValue(value.Name), isHidden)
	})
	v.hideInChange(&e, g)
	return e, true
}

func (v *viewer) hiddenAmong(topics []string) map[string]bool {
	hidden := map[string]bool{}
	for _, topic := range topics {
		if !v.caller.MayDescribe(command.Topic, topic) {
			hidden[topic] = true
		}
	}
	return hidden
}

// aclGuards are the kinds of resource that the name in an ACL or a filter may have.
var aclGuards = map[string][]command.Resource{
	"Topic":           {command.Topic},
	"Group":           {command.Group},
	"TransactionalId": {command.TransactionalID},
	"DelegationToken": {command.DelegationToken},
	"Any":             {command.Topic, command.Group, command.TransactionalID},
}

// seesACL keeps the change of an ACL from naming a hidden resource. It is true of any other event.
func (v *viewer) seesACL(e eventreq.Event) bool {
	i := slices.IndexFunc(e.Values, func(value eventreq.Value) bool { return value.Name == "resource_type" })
	if i < 0 || e.Resource.Kind != "acl" && e.Resource.Kind != "acl-filter" {
		return true
	}
	return !slices.ContainsFunc(aclGuards[e.Values[i].New], func(kind command.Resource) bool {
		return !v.sees(guard{kind, e.Resource.Name})
	})
}

// hideInChange hides what needs more than Describe on the resource of a change.
func (v *viewer) hideInChange(e *eventreq.Event, g guard) {
	setsConfigs := e.Text == "CreateTopics" || strings.HasSuffix(e.Text, "AlterConfigs")
	switch {
	case setsConfigs && g.kind != command.Cluster && !v.caller.MayDescribeConfigs(g.kind, g.name):
		for i, value := range e.Values {
			if !isLayout(value.Name) {
				e.Values[i] = eventreq.Value{Name: value.Name, New: eventreq.ValueHidden}
			}
		}

	case e.Resource.Kind == problem.Kind(command.DelegationToken):
		// Its id is the name under which its holder logs in.
		if e.User != v.caller.Principal && !v.sees(guard{command.DelegationToken, e.Resource.Name}) {
			e.Resource.Name = eventreq.ValueHidden
		}

	case command.Lookup(e.Text) != nil || e.Resource.Kind == problem.KindCluster:
		// These have no fixed form. Any word may be a name, as in the topics of a link or the moves of a rebalance.
		e.Values = slices.DeleteFunc(e.Values, func(value eventreq.Value) bool { return !v.seesEveryWord(value) })
	}
}

// isLayout reports whether a value of CreateTopics is one that Metadata also returns.
func isLayout(name string) bool {
	return name == "partitions" || name == "replication_factor" || strings.HasPrefix(name, "replicas.")
}

// seesEveryWord reports whether no part of a value could be the name of a hidden topic or group.
func (v *viewer) seesEveryWord(value eventreq.Value) bool {
	names := []string{value.New} // that of a group may have any character
	for _, word := range topicWord().FindAllString(value.New, -1) {
		names = append(names, topicsOfWord(word)...)
	}

	// A key of a map stands among the names of fields, as in topics.orders.v1.partitions.
	const maxParts = 20 // the work grows with the square
	parts := strings.Split(value.Name, ".")
	if len(parts) > maxParts {
		return false
	}
	for from := 1; from < len(parts); from++ {
		for to := from + 1; to <= len(parts); to++ {
			names = append(names, topicsOfWord(strings.Join(parts[from:to], "."))...)
		}
	}
	return !slices.ContainsFunc(names, func(name string) bool {
		return !v.sees(guard{command.Topic, name}) || !v.sees(guard{command.Group, name})
	})
}

// cause returns the text of an event that is no change. That of a problem is hidden as in status, which
// knows only the topics that still exist.
func (v *viewer) cause(stored entry) string {
	text, hidden := stored.Text, v.hiddenAmong(stored.Mentions)
	if d, isProblem := problem.Lookup(problem.Code(stored.Kind)); isProblem {
		text = v.redact()(survey.Finding{Problem: d.New(stored.Resource, text, problem.Remedy{})}).Cause
		maps.DeleteFunc(hidden, func(topic string, _ bool) bool { return v.topicExists(topic) })
	}
	if len(hidden) == 0 {
		return text
	}

	return topicWord().ReplaceAllStringFunc(text, func(word string) string {
		if slices.ContainsFunc(topicsOfWord(word), func(topic string) bool { return hidden[topic] }) {
			return "(hidden)"
		}
		return word
	})
}

// hideInFigures leaves an insider neither the disks nor the sum of other topics.
func (v *viewer) hideInFigures(f *eventreq.Figures) {
	if v.caller.Confined {
		f.Disk = 0
	}
	maps.DeleteFunc(f.Lag, func(name string, _ int64) bool { return !v.sees(guard{command.Group, name}) })

	for name, t := range f.Topics {
		switch {
		case name == "" && !v.caller.Confined:
		case name == "" || !v.sees(guard{command.Topic, name}):
			delete(f.Topics, name)
		case v.isOutsider(t.User, "", name):
			t.User, t.Client = eventreq.Outsider, ""
			f.Topics[name] = t
		}
	}
}

var (
	topicWord       = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[\w.-]+`) })
	partitionSuffix = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`--?\d+$`) })
)

// topicsOfWord returns the topics that a word may name. It may be a partition, and may end a sentence.
func topicsOfWord(word string) []string {
	name := strings.TrimSuffix(word, ".")
	topic := partitionSuffix().ReplaceAllString(name, "")
	// In "orders--1", the topic may end in a hyphen, or a rejected partition may be negative.
	hyphenated := name[:max(0, strings.LastIndexByte(name, '-'))]
	if topic == name {
		hyphenated = name
	}
	return slices.Compact([]string{word, name, hyphenated, topic})
}
