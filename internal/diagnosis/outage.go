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
// empty disk cannot join then, no config can change, and moves wait for nothing but the quorum.
func deferToQuorum(findings []Finding) []Finding {
	has := func(code problem.Code) bool {
		return slices.ContainsFunc(findings, func(f Finding) bool { return f.Code == code })
	}
	if !has(quorumUnavailable.Code) {
		return findings
	}

	for i, f := range findings {
		if slices.Contains(followFromQuorum, f.Code) {
			findings[i].CausedBy = quorumUnavailable.Code
		}
		switch {
		case f.Hidden:
		case f.Code == brokerDown.Code:
			findings[i].Remedy = problem.Remedy{
				Text: "Start it with its own disk; the end of its log says why it stopped. " +
					"If that disk is gone, see quorum-unavailable first.",
			}
		case f.Code == diskFull.Code, f.Code == diskAboveLimit.Code:
			findings[i].Remedy = problem.Remedy{
				Text: "Grow the disk, or remove another program's files from it. " +
					"A topic's retention cannot be lowered until the quorum is back.",
			}
		case f.Code == quorumUnavailable.Code && has(diskFull.Code):
			findings[i].Remedy = problem.Remedy{
				Text: "First free space on the full disks: a voter that cannot write does not vote until it can. " +
					"Start any voter that is down, and check that the voters reach each other. " +
					"Only if their disks are gone, follow docs/recover/lost-majority.md.",
			}
		}
	}

	return slices.DeleteFunc(findings, func(f Finding) bool { return f.Code == movesStalled.Code })
}
