package notify

import (
	"cmp"
	"maps"
	"slices"

	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
)

// The ledger counts checks, which are ten seconds apart. So it means the same on a broker with another clock.
const (
	beginChecks = 6  // a problem is due when it has lasted a minute
	endChecks   = 30 // and its end when it has been gone for five, so that one that comes and goes is posted once

	// maxEntries bounds the ledger while a receiver fails for weeks. The cluster's and nodes' own problems are exempt.
	maxEntries = 2000
)

// losses are the codes that are due at first sight, because records are gone or writes were rejected.
var losses = []problem.Code{
	"possible-loss", "late-replica-records", "set-aside-files", "transaction-aborted", "schemas-lost",
	"share-records-dropped", "group-lost-records", eventreq.Skipped, "disk-full",
}

func isLoss(p problem.Problem) bool { return slices.Contains(losses, p.Code) }

// ledger is what the sender has seen, and what the receiver knows. It is never changed in place, so that
// goroutines can share it.
type ledger struct {
	// Receiver is the fingerprint of the URL. Another receiver starts with an empty ledger, and so is told everything.
	Receiver uint32           `json:"receiver"`
	Messages int64            `json:"messages"`
	Checks   int64            `json:"checks"`
	Entries  map[string]entry `json:"entries,omitempty"` // by keyOf

	// Author numbers this broker's decisions. It is random, so that a broker that has lost its file reuses no number.
	Author uint32 `json:"author"`
	// Known has the number of each author's last decision that the ledger includes.
	Known map[uint32]int64 `json:"known,omitempty"`
}

// entry is one problem of one resource.
type entry struct {
	problem.Problem
	Reporter int32 `json:"reporter"`
	Due      bool  `json:"due,omitempty"`
	Posted   bool  `json:"posted,omitempty"`
	// Decision has made it due, or posted it.
	Decision decision `json:"decision,omitzero"`
	Seen     int      `json:"seen,omitempty"`   // checks that found it, until it was due
	Absent   int      `json:"absent,omitempty"` // checks in a row that did not
	// Restarts are the brokers whose restart has made Seen begin again.
	Restarts []int32 `json:"restarts,omitempty"`
}

// keyOf leaves out the cause, whose figures change while a problem lasts.
func keyOf(p problem.Problem) string { return string(p.Code) + " " + p.Resource.String() }

// report is one broker's part of a check.
type report struct {
	broker   int32
	problems []problem.Problem
	silent   bool // it did not respond
	starting bool // it has begun to serve within the last few checks, or is about to
}

// isReliable reports whether a problem that the broker no longer lists has ended. A broker that has lost
// ZooKeeper also stops being the controller, and so drops the problems of the cluster although they last.
func (r report) isReliable() bool {
	return !r.silent && !slices.ContainsFunc(r.problems, func(p problem.Problem) bool {
		return p.Code == survey.ZooKeeperDisconnected.Code || p.Code == survey.QuorumUnavailable.Code
	})
}

// observe returns the ledger after one check.
func (l ledger) observe(reports []report) ledger {
	next := l
	next.Checks, next.Entries = l.Checks+1, map[string]entry{}
	found := entriesOf(reports)

	unreliable := map[int32]bool{}
	for _, r := range reports {
		unreliable[r.broker] = !r.isReliable()
	}
	for key, e := range l.Entries {
		if _, lasts := found[key]; lasts {
			continue
		}
		if !e.Posted || !unreliable[e.Reporter] { // invariant 4
			e.Absent++
		}
		if e.outlivesAbsence() {
			next.Entries[key] = e
		}
	}

	for key, now := range found {
		e, known := l.Entries[key]
		isOfCluster := now.Resource.Kind == problem.KindCluster || now.Resource.Kind == problem.KindNode
		if !known && !isOfCluster && len(l.Entries) >= maxEntries {
			continue
		}
		seen := e.seenAs(now, reports)
		if seen.Due && !e.Due {
			seen.Decision = next.newDecision()
		}
		next.Entries[key] = seen
	}
	return next
}

// entriesOf returns each problem once. It adds the brokers that are silent, since there may be no controller
// to report them.
func entriesOf(reports []report) map[string]entry {
	found := map[string]entry{}
	for _, r := range reports {
		problems := r.problems
		if r.silent {
			problems = []problem.Problem{survey.DownBrokerProblem(r.broker)}
		}
		for _, p := range problems {
			// A silent broker is its own reporter, so that the problem can end even if the controller has died since.
			if _, listed := found[keyOf(p)]; !listed || r.silent {
				p.Remedy = problem.Remedy{} // no message has it
				found[keyOf(p)] = entry{Problem: p, Reporter: r.broker}
			}
		}
	}
	return found
}

// outlivesAbsence reports whether an entry stays in the ledger, although the last check did not find its problem.
func (e entry) outlivesAbsence() bool {
	switch {
	case e.Posted: // until its end is posted
		return true
	case isLoss(e.Problem): // invariant 3
		return true
	case e.Due, e.Severity == problem.Unavailable:
		return e.Absent < endChecks
	}
	return false
}

// seenAs returns the entry after a check has found its problem.
func (e entry) seenAs(now entry, reports []report) entry {
	e.Reporter, e.Absent = now.Reporter, 0
	if e.Due {
		return e
	}

	// Through a rolling restart some replica is behind at every check, though none is for long. Each
	// broker is excused only once, so that one that keeps crashing is still posted.
	if now.Code == "partition-under-replicated" {
		for _, r := range reports {
			if (r.silent || r.starting) && !slices.Contains(e.Restarts, r.broker) {
				e.Seen, e.Restarts = 0, append(slices.Clip(e.Restarts), r.broker)
			}
		}
	}

	e.Problem = now.Problem
	e.Seen++
	// Clients fail during an outage, so a second sight is enough. The two need not be in a row.
	isRepeatedOutage := e.Severity == problem.Unavailable && e.Seen >= 2
	e.Due = e.Seen >= beginChecks || isRepeatedOutage || isLoss(e.Problem)
	return e
}

// news is the content of one message.
type news struct {
	began, ended []problem.Problem // the most urgent first
	state        string            // the verdict of barnabas status
	warnings     bool              // some last, whatever the state
	first        bool              // the receiver has had no message yet
}

func (n news) isEmpty() bool { return len(n.began)+len(n.ended) == 0 && !n.first }

// decide returns what the receiver must be told, and the ledger once it has been.
func (l ledger) decide() (news, ledger) {
	anyBegins, anyEnds := false, false
	for _, e := range l.Entries {
		anyBegins = anyBegins || e.Due && !e.Posted
		anyEnds = anyEnds || e.Posted && e.Absent >= endChecks
	}

	n := news{first: l.Messages == 0}
	after := l
	after.Messages, after.Entries = l.Messages+1, maps.Clone(l.Entries)
	var lasting []survey.Finding
	for key, e := range l.Entries {
		if e.Absent == 0 {
			lasting = append(lasting, survey.Finding{Problem: e.Problem})
			n.warnings = n.warnings || e.Severity == problem.Warning
		}

		// What is on its way to being due goes along, so that one cause makes one message.
		switch {
		case !e.Posted && (e.Due || anyBegins && e.Absent == 0 && e.Seen >= 2):
			n.began = append(n.began, e.Problem)
			after.Entries[key] = entry{Problem: e.Problem, Reporter: e.Reporter, Absent: e.Absent, Due: true, Posted: true, Decision: after.newDecision()}
		case e.Posted && anyEnds && e.Absent >= endChecks/2:
			n.ended = append(n.ended, e.Problem)
			delete(after.Entries, key)
		}
	}

	n.state = (&survey.Report{Findings: survey.Merge(lasting)}).State()
	slices.SortFunc(n.began, compareUrgency)
	slices.SortFunc(n.ended, compareUrgency)
	return n, after
}

func compareUrgency(a, b problem.Problem) int {
	return cmp.Or(cmp.Compare(urgency(b), urgency(a)), cmp.Compare(keyOf(a), keyOf(b)))
}

// urgency is highest for losses, although most are only warnings, so that a long message cuts off the rest.
func urgency(p problem.Problem) int {
	switch {
	case isLoss(p):
		return 3
	case p.Severity == problem.Unavailable:
		return 2
	case p.Severity == problem.Degraded:
		return 1
	}
	return 0
}
