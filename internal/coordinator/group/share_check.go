package group

import (
	"time"

	"barnabas/internal/coordinator"
)

// shareCheckInterval is how often the offsets of a share group with members are checked.
// It exceeds ShareWorkTimeout.
const shareCheckInterval = time.Minute

// RestoreEpoch is the state epoch of offsets that replace lost ones. It is below every
// group epoch, so it cannot replace offsets that exist after all.
const RestoreEpoch = 0

// ShareCheck is the command to find the partitions whose offsets the share coordinators
// have lost. Its executor passes them to [Machine.ShareCheckDone].
type ShareCheck struct {
	Group  string
	Topics []ShareTopic // must not be modified
}

// checkOffsets begins a check if one is due, as it is after a load, or a member has joined.
func (g *shareGroup) checkOffsets(joined bool, now time.Time, out *coordinator.Effects) {
	due := !now.Before(g.checkAt) || joined && g.check == nil
	if due && !g.busy(now) && len(g.topics.initialized) > 0 {
		g.check, g.checkAt = &ShareCheck{g.id, g.topics.initialized}, now.Add(shareCheckInterval)
		out.Perform(g.check)
	}
}

// ShareCheckDone begins to initialize the lost partitions, unless the group's offsets were
// changed meanwhile. Those of a topic are adjacent. The response is nil.
func (m *Machine) ShareCheckDone(c *ShareCheck, lost []ShareChange, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	if g := m.shares[c.Group]; g != nil && g.check == c {
		if g.check = nil; len(lost) > 0 {
			w := &ShareWork{Group: g.id, Epoch: RestoreEpoch, Changes: lost}
			g.begin(w, now)
			out.Perform(w)
		}
	}
	out.Reply(from, nil)
}
