package notify

import (
	"cmp"
	"maps"
)

// Two brokers' ledgers fork when each sends while the other is down, as in a restart of all brokers, or in a
// network split. Neither may then replace the other: each has problems whose end the receiver still needs.
//
// An entry that only one of them has is either news to the other, or one whose end the other has posted. So
// decisions are numbered, and a ledger knows which it includes. That takes no record of ended problems.

// decision identifies the step that made an entry due, or posted it.
type decision struct {
	Author uint32 `json:"author"`
	Number int64  `json:"number"`
}

// newDecision is for a ledger that is not shared yet. It leaves the map of Known, which may be, unchanged.
func (l *ledger) newDecision() decision {
	d := decision{l.Author, l.Known[l.Author] + 1}
	l.Known = latestOf(l.Known, map[uint32]int64{d.Author: d.Number})
	return d
}

func latestOf(a, b map[uint32]int64) map[uint32]int64 {
	latest := map[uint32]int64{}
	maps.Copy(latest, a)
	for author, number := range b {
		latest[author] = max(latest[author], number)
	}
	return latest
}

func (l ledger) includes(d decision) bool { return d.Number <= l.Known[d.Author] }

// merge returns a ledger with the decisions of both (invariant 7). The counts are of the one that has got further.
func (l ledger) merge(other ledger) ledger {
	if other.Receiver != l.Receiver {
		return l
	}
	ahead, behind := l, other
	if cmp.Or(cmp.Compare(other.Messages, l.Messages), cmp.Compare(other.Checks, l.Checks)) > 0 {
		ahead, behind = other, l
	}

	merged := ahead
	merged.Author, merged.Known, merged.Entries = l.Author, latestOf(l.Known, other.Known), map[string]entry{}
	for key, e := range ahead.Entries {
		if !behind.outdates(ahead, key) {
			merged.Entries[key] = e
		}
	}
	for key, e := range behind.Entries {
		kept := merged.Entries[key]
		if addsNews := e.Due && !kept.Due || e.Posted && !kept.Posted; addsNews && !ahead.outdates(behind, key) {
			merged.Entries[key] = e
		}
	}
	return merged
}

// outdates reports whether l has had the other's entry, and has since removed it or replaced it with a later one.
func (l ledger) outdates(other ledger, key string) bool {
	own, theirs := l.Entries[key], other.Entries[key]
	return theirs.Due && l.includes(theirs.Decision) && (!own.Due || !other.includes(own.Decision))
}
