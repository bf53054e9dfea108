package health

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/zk/znode"
)

// View has the current report of every registered broker. It is empty while the
// detector is off (invariant 1), and is never modified.
type View map[int32]znode.Health

// evidence returns why one broker cannot reach another. The reason is empty if it can.
func (v View) evidence(by, against int32) znode.Unreachable {
	target, ok := v[against]
	for _, u := range v[by].Unreachable {
		if ok && by != against && u.Broker == against && u.Epoch == target.Epoch {
			return u
		}
	}
	return znode.Unreachable{}
}

// Accuses reports whether one broker has found another unreachable.
func (v View) Accuses(by, against int32) bool { return v.evidence(by, against).Reason != "" }

// newlyAccused returns the brokers that have gained an accuser since the view before.
func (v View) newlyAccused(before View) map[int32]bool {
	ids := map[int32]bool{}
	for by, h := range v {
		for _, u := range h.Unreachable {
			if !ids[u.Broker] && v.Accuses(by, u.Broker) && !before.Accuses(by, u.Broker) {
				ids[u.Broker] = true
			}
		}
	}
	return ids
}

// Connected reports whether neither of two brokers accuses the other.
func (v View) Connected(a, b int32) bool { return !v.Accuses(a, b) && !v.Accuses(b, a) }

// Verdict is the outcome of a View. The zero Verdict suspects nobody.
type Verdict struct {
	View
	// Unreachable has the evidence against each broker that its peers cannot reach.
	// It is shared, and never modified.
	Unreachable map[int32]string
}

// Judge finds the unreachable brokers, the most accused first. Their own accusations then no longer count, so
// one side of a split prevails: the larger one, or else that of the controller. It takes two connected
// accusers, except in a witnessedPair (invariant 3).
func (v View) Judge(controller int32) Verdict {
	if !v.witnessedPair() {
		return Verdict{View: v, Unreachable: v.accusations().findUnreachable(controller)}
	}

	verdict := Verdict{View: v, Unreachable: map[int32]string{}}
	pair := slices.Sorted(maps.Keys(v))
	for i, id := range pair {
		by := pair[1-i]
		u := v.evidence(by, id)
		conclusive := u.Persistent || u.Reason == portClosed
		if prevails := by == controller || !v.Accuses(id, by); conclusive && prevails {
			verdict.Unreachable[id] = fmt.Sprintf("unreachable (broker %d, which reaches the quorum: %s)", by, u.Reason)
		}
	}
	return verdict
}

// witnessedPair reports whether there are two brokers, with a quorum for their witness.
// A broker that is alive has the time to accuse its accuser in turn, and there is no
// third broker to take over as the controller, so the controller's side then prevails.
func (v View) witnessedPair() bool {
	for _, h := range v {
		if !h.Witnessed {
			return false
		}
	}
	return len(v) == 2
}

// MayReplace returns the evidence on which a candidate may take over from the controller, or "". If the
// controller is unreachable, the candidate must be reachable and accuse it. A majority of the
// registered brokers must accuse it too, except in a witnessedPair. If the controller is reachable,
// betterConnected decides by the broken links.
func (v View) MayReplace(candidate, controller int32) string {
	verdict := v.Judge(controller)
	if verdict.Unreachable[controller] == "" {
		return verdict.betterConnected(candidate, controller)
	}
	majority := v.witnessedPair() || v.accusations().byMajority(controller)
	if !majority || !v.Accuses(candidate, controller) || verdict.Unreachable[candidate] != "" {
		return ""
	}
	return verdict.Unreachable[controller]
}

// Suspects returns the brokers that are unreachable, or report a disk fault, disk errors or a full log
// directory, in order of id.
func (v Verdict) Suspects() (ids []int32) {
	for id := range v.View {
		if v.Evidence(id) != "" {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Evidence returns why a broker is suspect, or "".
func (v Verdict) Evidence(id int32) string {
	switch h := v.View[id]; {
	case v.Unreachable[id] != "":
		return v.Unreachable[id]
	case h.DiskFault != "":
		return h.DiskFault
	case len(h.Failed) > 0:
		first := slices.Min(slices.Collect(maps.Keys(h.Failed)))
		return fmt.Sprintf("disk errors in %d partitions (%s: %s)", len(h.Failed), first, h.Failed[first])
	case h.DiskFull:
		return DiskFull
	case len(h.Full) > 0:
		return "a log directory is full"
	}
	return ""
}

// SharedStall reports whether a broker is reachable but has a slow or hung disk, while most brokers
// report a slow disk or a slow check. Their storage is probably shared, and the rest are merely idle, so
// moving the broker's leaders would not help (invariant 6).
func (v Verdict) SharedStall(id int32) bool {
	slow := 0
	for _, h := range v.View {
		if h.DiskSlow || h.DiskCheckSlow {
			slow++
		}
	}
	return v.View[id].DiskSlow && v.Unreachable[id] == "" && 2*slow > len(v.View)
}

// DiskFull is the evidence against a broker that has no disk space left.
const DiskFull = "the disk is full"

// Full reports whether a broker has no disk space for a partition.
func (v View) Full(id int32, partition fmt.Stringer) bool {
	h := v[id]
	if h.DiskFull || len(h.Full) == 0 {
		return h.DiskFull
	}
	_, found := slices.BinarySearch(h.Full, partition.String())
	return found
}

// DiskFault returns why a broker's disk cannot serve a partition, or "".
func (v View) DiskFault(id int32, partition fmt.Stringer) string {
	h := v[id]
	if h.DiskFault != "" || len(h.Failed) == 0 {
		return h.DiskFault
	}
	return h.Failed[partition.String()]
}
