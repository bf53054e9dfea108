package share

import (
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica/delivery"
)

// Extent is the offsets that a stored state covers. It says nothing about the records from End on.
type Extent struct{ Start, End int64 }

// ReadExtent returns the extent of a share partition to a caller that is not its leader. apply reaches the
// coordinator. Only Read returns ranges, and it leaves the state alone only in the stored leader epoch. The code is
// FencedLeaderEpoch if that epoch has changed meanwhile.
func ReadExtent(k delivery.Key, apply func(*Op) Result) (Extent, wire.Code) {
	summary := apply(&Op{Kind: Summarize, Key: k})
	if summary.Code != wire.None {
		return Extent{}, summary.Code
	}
	withoutRanges := Extent{summary.Start, summary.Start}
	if summary.Start < 0 {
		return withoutRanges, wire.None
	}

	// A summary also has epoch 0 if no leader has read the state. An empty write is then fenced (invariant 2).
	if summary.LeaderEpoch == 0 {
		empty := delivery.Stored{StateEpoch: summary.StateEpoch, Start: -1, Complete: -1}
		switch code := apply(&Op{Kind: Write, Key: k, Stored: empty}).Code; code {
		case wire.None:
		case wire.FencedStateEpoch:
			return withoutRanges, wire.None
		default:
			return Extent{}, code
		}
	}

	state := apply(&Op{Kind: Read, Key: k, LeaderEpoch: summary.LeaderEpoch})
	if state.Code != wire.None {
		return Extent{}, state.Code
	}
	extent := Extent{state.Start, state.Start}
	if n := len(state.Ranges); n > 0 {
		extent.End = state.Ranges[n-1].Last + 1
	}
	return extent, wire.None
}
