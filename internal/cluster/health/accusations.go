package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// brokerSet has a bit for each broker of a view, by its index in accusations.ids.
type brokerSet []uint64

func newBrokerSet(brokers int) brokerSet { return make(brokerSet, (brokers+63)/64) }

func (s brokerSet) add(i int) { s[i/64] |= 1 << (i % 64) }

// exceeds reports whether s has a broker that other lacks.
func (s brokerSet) exceeds(other brokerSet) bool {
	for word := range s {
		if s[word]&^other[word] != 0 {
			return true
		}
	}
	return false
}

// accusations indexes the evidence of a View, so that judging it searches no report.
// A broker is named by its index in ids.
type accusations struct {
	ids []int32 // in order
	// reasons has the evidence by accused and then by accuser. A row is nil if no report names its broker.
	reasons [][]string
	// noWitness has, for each broker, those that cannot confirm its accusations: itself,
	// and each that it accuses or is accused by.
	noWitness []brokerSet
	// ignored has the brokers that were found unreachable, whose accusations no longer count.
	ignored []bool
}

func (v View) accusations() *accusations {
	n := len(v)
	a := &accusations{ids: slices.Sorted(maps.Keys(v)), reasons: make([][]string, n), noWitness: make([]brokerSet, n), ignored: make([]bool, n)}
	index, epochs := make(map[int32]int, n), make([]int64, n)
	for i, id := range a.ids {
		index[id], epochs[i] = i, v[id].Epoch
		a.noWitness[i] = newBrokerSet(n)
		a.noWitness[i].add(i)
	}

	// Backward, since the first entry counts if a report names a registration twice.
	for by, id := range a.ids {
		for _, u := range slices.Backward(v[id].Unreachable) {
			against, registered := index[u.Broker]
			if !registered || against == by || u.Epoch != epochs[against] {
				continue // invariant 4
			}
			if a.reasons[against] == nil {
				a.reasons[against] = make([]string, n)
			}
			a.reasons[against][by] = u.Reason
		}
	}

	for against, reasons := range a.reasons {
		for by, reason := range reasons {
			if reason != "" {
				a.noWitness[by].add(against)
				a.noWitness[against].add(by)
			}
		}
	}
	return a
}

// confirmed returns the accusers of a broker that are connected to at least one other accuser, in order
// of id (invariant 3). An accuser that was itself found unreachable neither counts nor confirms another.
func (a *accusations) confirmed(accused int) []int {
	if a.reasons[accused] == nil {
		return nil
	}

	var accusers []int
	set := newBrokerSet(len(a.ids))
	for by, reason := range a.reasons[accused] {
		if reason != "" && !a.ignored[by] {
			accusers = append(accusers, by)
			set.add(by)
		}
	}
	return slices.DeleteFunc(accusers, func(by int) bool { return !set.exceeds(a.noWitness[by]) })
}

// score ranks a broker by its confirmed accusers. The controller among them breaks a tie.
func (a *accusations) score(accusers []int, controller int32) int {
	if slices.ContainsFunc(accusers, func(by int) bool { return a.ids[by] == controller }) {
		return 2*len(accusers) + 1
	}
	return 2 * len(accusers)
}

// findUnreachable returns the evidence against each unreachable broker. It finds them one
// at a time: the one with the highest score and, among equals, the lowest id.
func (a *accusations) findUnreachable(controller int32) map[int32]string {
	scores := make([]int, len(a.ids))
	for i := range scores {
		scores[i] = a.score(a.confirmed(i), controller)
	}

	// Ignoring an accuser can only lower the scores of the others. So an outdated score is an
	// upper bound, and only the highest has to be computed again. A crash or a split then
	// takes about two computations for each broker, however many are unreachable.
	unreachable := map[int32]string{}
	for len(scores) > 0 && slices.Max(scores) > 0 {
		suspect := slices.Index(scores, slices.Max(scores))
		accusers := a.confirmed(suspect)
		if score := a.score(accusers, controller); score < scores[suspect] {
			scores[suspect] = score
			continue
		}

		unreachable[a.ids[suspect]] = a.describe(suspect, accusers)
		a.ignored[suspect], scores[suspect] = true, 0
	}
	return unreachable
}

func (a *accusations) describe(suspect int, accusers []int) string {
	evidence := make([]string, len(accusers))
	for i, by := range accusers {
		evidence[i] = fmt.Sprintf("broker %d: %s", a.ids[by], a.reasons[suspect][by])
	}
	return "unreachable (" + strings.Join(evidence, "; ") + ")"
}

// byMajority reports whether most of the brokers are confirmed accusers of a registered one.
func (a *accusations) byMajority(id int32) bool {
	return 2*len(a.confirmed(slices.Index(a.ids, id))) > len(a.ids)
}
