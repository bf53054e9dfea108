package health

import (
	"fmt"
	"maps"
	"slices"
)

// Link is a connection from one broker to another that has failed for longer than the
// others need to confirm it. Neither end is unreachable, so neither is demoted.
type Link struct {
	From, To int32
	Reason   string
}

func (l Link) String() string {
	return fmt.Sprintf("broker %d cannot reach broker %d: %s", l.From, l.To, l.Reason)
}

// BrokenLinks returns a link for each accusation that has persisted and names the current registration
// of the accused, in order of the accuser's id. It omits links with an unreachable broker at either end,
// because that broker is demoted instead.
func (v Verdict) BrokenLinks() (links []Link) {
	for _, from := range slices.Sorted(maps.Keys(v.View)) {
		for _, u := range v.View[from].Unreachable {
			demoted := v.Unreachable[from] != "" || v.Unreachable[u.Broker] != ""
			if u.Persistent && !demoted && v.Accuses(from, u.Broker) {
				links = append(links, Link{from, u.Broker, u.Reason})
			}
		}
	}
	return links
}

// otherEnds returns the brokers at the other end of those links that have id at one end.
func otherEnds(links []Link, id int32) (ends []int32) {
	for _, l := range links {
		if l.From == id {
			ends = append(ends, l.To)
		} else if l.To == id {
			ends = append(ends, l.From)
		}
	}
	slices.Sort(ends)
	return slices.Compact(ends)
}

// CutOff returns the follower that a leader need not wait for: the only broker with which it has a
// broken link. A leader with broken links to several brokers may itself be at fault. ok is then false,
// and the leader keeps its ISRs so that another broker can take over.
func (v Verdict) CutOff(leader int32) (follower int32, ok bool) {
	if ends := otherEnds(v.BrokenLinks(), leader); len(ends) == 1 {
		return ends[0], true
	}
	return 0, false
}

// failingFollowers returns the brokers that can keep up with none of a leader's partitions: the one that
// is cut off from it, the unreachable ones that it accuses itself, and those with a disk fault.
func (v Verdict) failingFollowers(leader int32) (ids []int32) {
	cutOff, isCut := v.CutOff(leader)
	for id, h := range v.View {
		unreachable := (isCut && id == cutOff) || (v.Unreachable[id] != "" && v.Accuses(leader, id))
		if id != leader && (unreachable || h.DiskFault != "") {
			ids = append(ids, id)
		}
	}
	return ids
}

// betterConnected describes a broken link of the controller if the candidate should replace it, and otherwise
// returns "". The candidate must be neither suspect nor stopping, must accuse only unreachable brokers, and
// must have broken links with fewer brokers than the controller has. That comparison omits links on which
// only fetches stall, because a controller needs its links for ISR changes, metadata and producer ids.
func (v Verdict) betterConnected(candidate, controller int32) string {
	report, ok := v.View[candidate]
	if !ok || report.Stopping || v.Evidence(candidate) != "" {
		return ""
	}
	for _, u := range report.Unreachable {
		if v.Accuses(candidate, u.Broker) && v.Unreachable[u.Broker] == "" {
			return ""
		}
	}
	links := slices.DeleteFunc(v.BrokenLinks(), func(l Link) bool { return l.Reason == fetchesStalled })
	if len(otherEnds(links, candidate)) >= len(otherEnds(links, controller)) {
		return ""
	}
	return links[slices.IndexFunc(links, func(l Link) bool { return l.From == controller || l.To == controller })].String()
}

// Problems describes the suspects and the broken links to an operator. It omits a suspect that has
// reported that it is shutting down.
func (v Verdict) Problems() (problems []string) {
	for _, id := range v.Suspects() {
		if !v.View[id].Stopping {
			problems = append(problems, fmt.Sprintf("broker %d is suspect: %s", id, v.Evidence(id)))
		}
	}
	for _, l := range v.BrokenLinks() {
		problems = append(problems, l.String())
	}
	return problems
}
