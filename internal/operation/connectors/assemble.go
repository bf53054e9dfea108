package connectors

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// matchTopics returns the group of each status topic. Nothing in Kafka records that, so a group gets
// the topic that agrees with most of its assignments. A group whose assignments do not tell keeps the
// topic that it had in the earlier match.
func matchTopics(groups []*workerGroup, topics []*statusTopic, earlier map[string]*workerGroup) map[string]*workerGroup {
	type pair struct {
		group    *workerGroup
		topic    string
		agreeing int
		prefixed int // the number of other topics' names that this one ends in
	}
	var pairs []pair
	for _, s := range topics {
		// A mirrored copy agrees as well as its source, and has a prefix.
		prefixed := 0
		for _, other := range topics {
			if other != s && strings.HasSuffix(s.name, other.name) {
				prefixed++
			}
		}
		for _, g := range groups {
			agreeing := countAgreeing(g, s)
			if before := earlier[s.name]; agreeing > 0 || before != nil && before.name == g.name {
				pairs = append(pairs, pair{g, s.name, agreeing, prefixed})
			}
		}
	}

	// Names decide a tie, which pairs MirrorMaker's groups A-mm2 and B-mm2 with their topics.
	slices.SortFunc(pairs, func(a, b pair) int {
		return cmp.Or(b.agreeing-a.agreeing, a.prefixed-b.prefixed, strings.Compare(a.group.name, b.group.name), strings.Compare(a.topic, b.topic))
	})

	matched := map[string]*workerGroup{}
	taken := map[*workerGroup]bool{}
	for _, p := range pairs {
		if matched[p.topic] == nil && !taken[p.group] {
			matched[p.topic] = p.group
			taken[p.group] = true
		}
	}
	return matched
}

func countAgreeing(g *workerGroup, s *statusTopic) (n int) {
	for u := range g.owners {
		if last, ok := s.units[u]; ok && g.runs(u, last.Worker) {
			n++
		}
	}
	return n
}

// assemble returns the connectors of a topic. g is nil if no group matches it. doubt says why the
// owners are unknown, and is empty if what g does not own has no worker.
func assemble(s *statusTopic, g *workerGroup, doubt string) (all []Connector) {
	topics := map[string][]string{}
	for u := range s.usages {
		topics[u.connector] = append(topics[u.connector], u.topic)
	}

	for name, parts := range partsOf(s, cmp.Or(g, &workerGroup{}), doubt == "") {
		slices.SortFunc(parts, func(a, b Part) int { return cmp.Compare(a.Task, b.Task) })
		if parts[0].Task != itself {
			if len(s.unread) == 0 {
				continue // a deleted connector can leave the records of its tasks behind
			}
			parts = slices.Insert(parts, 0, Part{Task: itself, State: Unknown, Cause: unreadCause})
		}

		worst := slices.MinFunc(parts, func(a, b Part) int { return a.State.rank() - b.State.rank() })
		c := Connector{
			Name: name, Cluster: s.name, State: worst.State, Cause: worst.Cause, Unconfirmed: doubt,
			Tasks: len(parts) - 1, Parts: parts, Topics: append([]string{}, topics[name]...), statusTopic: s.name, workers: g,
		}
		slices.Sort(c.Topics)
		if g != nil {
			c.Cluster = g.name
		}

		for _, p := range parts {
			if p.Task != itself && p.State == Running {
				c.Running++
			}
			if c.Unconfirmed == "" && s.unread[p.record.partition] != nil && !p.Since.IsZero() {
				c.Unconfirmed = "The newest records of " + s.name + " could not be read."
			}
		}
		all = append(all, c)
	}
	return all
}

const unreadCause = "Its state may be in a partition that could not be read."

// partsOf returns what the topic or the group knows of, by connector.
func partsOf(s *statusTopic, g *workerGroup, knowsOwners bool) map[string][]Part {
	parts := map[string][]Part{}
	for u, last := range s.units {
		p := Part{Task: u.task, State: last.State, Worker: last.Worker, Since: last.at, Cause: rootCause(last.Trace), Trace: last.Trace, record: last.record}
		owner, isOwned := g.owners[u]
		switch {
		case !knowsOwners, g.runs(u, last.Worker):
		case isOwned:
			p.State = Unassigned
			p.Cause = fmt.Sprintf("It has moved to %s, which has not reported yet.", owner)
		case last.State == Unassigned:
			p.Cause = fmt.Sprintf("%s gave it up, and no worker has taken it yet.", last.Worker)
		case g.revoked[u]: // as in each rolling restart of the workers
			p.State = Unassigned
			p.Cause = fmt.Sprintf("%s is giving it up for a rebalance.", last.Worker)
		default:
			p.State = Lost
			p.Cause = fmt.Sprintf("No worker has it. %s last reported %s.", last.Worker, last.State)
		}
		parts[u.connector] = append(parts[u.connector], p)
	}

	for u, owner := range g.owners {
		if _, reported := s.units[u]; reported {
			continue
		}
		p := Part{Task: u.task, State: Unassigned, Worker: owner, Cause: "Its worker has not reported yet."}
		if len(s.unread) > 0 {
			p.State = Unknown
			p.Cause = unreadCause
		}
		parts[u.connector] = append(parts[u.connector], p)
	}
	return parts
}
