package quorum

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// roster is the replicated description of a quorum. Every configuration change carries
// the whole of the next one. It is immutable.
type roster struct {
	Quorum     string
	Supersedes []string      `json:",omitempty"` // the quorums that this one was recovered from
	Origin     int64         // zxid of the store that the quorum started from
	Members    []rosterEntry `json:"Seats"` // the key is stored, and read by earlier releases
	Wanted     []int32       // node ids that should have a voter, sorted
	Formed     bool          // enough nodes have been voters for clients to be served; see mayServe
	Sole       bool          `json:",omitempty"` // created from a list of one; a longer list extends Wanted
	Excluded   []int32       `json:",omitempty"` // lost before an import; the quorum formed without them
}

// rosterEntry is a directory's membership.
type rosterEntry struct {
	NodeID int32
	Dir    uint64
	Addr   string // used only if no configuration or connection gives one
	Voter  bool
}

func (r roster) entry(dir uint64) (rosterEntry, bool) {
	return r.find(func(s rosterEntry) bool { return s.Dir == dir })
}

func (r roster) entryOf(node int32, voter bool) (rosterEntry, bool) {
	return r.find(func(s rosterEntry) bool { return s.NodeID == node && s.Voter == voter })
}

func (r roster) find(match func(rosterEntry) bool) (rosterEntry, bool) {
	if i := slices.IndexFunc(r.Members, match); i >= 0 {
		return r.Members[i], true
	}
	return rosterEntry{}, false
}

// missing returns the wanted nodes that have no voter and are not excluded.
func (r roster) missing() []int32 {
	return slices.DeleteFunc(slices.Clone(r.Wanted), func(id int32) bool {
		_, ok := r.entryOf(id, true)
		return ok || slices.Contains(r.Excluded, id)
	})
}

// change is a step from one roster to the next. Dirs that are 0 are absent.
type change struct {
	next                     roster
	learner, promote, remove uint64
}

func (r roster) without(dir uint64) roster {
	r.Members = slices.DeleteFunc(slices.Clone(r.Members), func(s rosterEntry) bool { return s.Dir == dir })
	return r
}

func (r roster) with(s rosterEntry) roster {
	r = r.without(s.Dir)
	r.Members = append(r.Members, s)
	slices.SortStableFunc(r.Members, func(a, b rosterEntry) int { return int(a.NodeID) - int(b.NodeID) })
	return r
}

func (r roster) wanting(ids ...int32) roster {
	r.Wanted, r.Sole = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.Wanted, ids)))), false
	return r
}

// admit returns the next step towards admitting a new directory. A node has at most one
// learner.
func (r roster) admit(s rosterEntry) change {
	if old, ok := r.entryOf(s.NodeID, false); ok {
		return r.drop(old)
	}
	return change{next: r.with(s), learner: s.Dir}
}

func (r roster) drop(s rosterEntry) change { return change{next: r.without(s.Dir), remove: s.Dir} }

// promote makes a learner its node's voter. If the node has one, the two are swapped in
// one joint change.
func (r roster) promote(s rosterEntry) change {
	old, _ := r.entryOf(s.NodeID, true)
	s.Voter = true
	next := r.without(old.Dir).with(s)
	next.Formed = next.Formed || len(next.missing()) == 0
	return change{next: next, promote: s.Dir, remove: old.Dir}
}

// removeVoter removes a node from the voters. active reports whether a directory is in
// contact with the leader.
func (r roster) removeVoter(id int32, active func(dir uint64) bool) (change, error) {
	old, _ := r.entryOf(id, true)
	next := r.without(old.Dir)
	next.Wanted = slices.DeleteFunc(slices.Clone(r.Wanted), func(w int32) bool { return w == id })
	var up, down []int32
	for _, s := range next.Members {
		switch {
		case s.Voter && active(s.Dir):
			up = append(up, s.NodeID)
		case s.Voter:
			down = append(down, s.NodeID)
		}
	}
	switch {
	case len(up)+len(down) == 0:
		return change{}, fmt.Errorf("node %d is the only voter", id)
	case len(up) <= len(down):
		return change{}, fmt.Errorf("the other voters would have no majority, because %s cannot be reached", nodes(down))
	}
	return change{next: next, remove: old.Dir}, nil
}

func idList(ids []int32) string {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = strconv.Itoa(int(id))
	}
	return strings.Join(texts, ", ")
}

func nodes(ids []int32) string {
	if len(ids) == 1 {
		return "node " + idList(ids)
	}
	return "nodes " + idList(ids)
}
