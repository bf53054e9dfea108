package diagnosis

import (
	"slices"

	"barnabas/internal/protocol/problem"
)

// followFromQuorum are the problems that cannot end, or cannot be judged, before the quorum is back.
var followFromQuorum = []problem.Code{
	brokerDown.Code, voterDown.Code, zooKeeperDisconnected.Code, noController.Code, failureDetected.Code, checkFailed.Code,
	offline.Code, underMinISR.Code, underReplicated.Code, electionWaits, backupLate.Code,
}

// deferToQuorum makes an unavailable quorum the cause, and removes the advice that then misleads. A broker on an
// empty disk cannot join then, and moves wait for nothing but the quorum.
func deferToQuorum(findings []Finding) []Finding {
	if !slices.ContainsFunc(findings, func(f Finding) bool { return f.Code == quorumUnavailable.Code }) {
		return findings
	}
	for i, f := range findings {
		if slices.Contains(followFromQuorum, f.Code) {
			findings[i].CausedBy = quorumUnavailable.Code
		}
		if f.Code == brokerDown.Code && !f.Hidden {
			findings[i].Remedy = problem.Remedy{
				Text: "Start it with its own disk; the end of its log says why it stopped. " +
					"If that disk is gone, see quorum-unavailable first.",
			}
		}
	}
	return slices.DeleteFunc(findings, func(f Finding) bool { return f.Code == movesStalled.Code })
}
