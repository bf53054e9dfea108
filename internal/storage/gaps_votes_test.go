package storage

import (
	"testing"

	"barnabas/internal/protocol/wire"
)

// wholePeer is a namedPeer that also serves its uncommitted batches, as a broker does.
type wholePeer struct{ *namedPeer }

func (p wholePeer) FetchUncommitted(offset int64) ([]byte, error) {
	return uncommittedPeer{p.testReplica}.FetchUncommitted(offset)
}

// wiped returns a replica that has begun to copy a leader, and so reports all of its log as compacted.
func wiped(t *testing.T, leader *namedPeer, script string) wholePeer {
	p := wholePeer{&namedPeer{testReplica: scripted(t, ""), name: "wiped"}}
	must(t, p.l.InheritCompaction(leader.l.Compaction()))
	start := scripted(t, script)
	for p.l.EndOffset() < start.l.EndOffset() {
		set, err := start.Fetch(p.l.EndOffset())
		must(t, err)
		_, err = p.l.AppendFollower(set)
		must(t, err)
	}
	p.l.SetHighWatermark(p.l.EndOffset())
	return p
}

func TestAPeerThatIsBehindIsNoVoteForCompaction(t *testing.T) {
	for name, behind := range map[string]func(*testing.T, *namedPeer) wholePeer{
		"empty":                   func(t *testing.T, whole *namedPeer) wholePeer { return wiped(t, whole, "") },
		"its log ends at the gap": func(t *testing.T, whole *namedPeer) wholePeer { return wiped(t, whole, "a=1 b=1") },
		"its high watermark is at the gap": func(t *testing.T, _ *namedPeer) wholePeer {
			p := compactedPeer(t, "restarted", lostCompacted)
			p.l.hw.Store(2)
			return wholePeer{p}
		},
		"its log starts after the gap": func(t *testing.T, _ *namedPeer) wholePeer {
			p := compactedPeer(t, "deleted", lostCompacted)
			must(t, p.l.RaiseStartOffset(4))
			return wholePeer{p}
		},
		"damaged": func(t *testing.T, _ *namedPeer) wholePeer {
			p := compactedPeer(t, "damaged", lostCompacted)
			p.removeSegments(2)
			p.l.SetHighWatermark(p.l.EndOffset())
			return wholePeer{p}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, whole := withoutSegment(t, "own"), compactedPeer(t, "whole", lostCompacted)
			other := behind(t, whole)
			if r.compareOnce(other, whole) {
				t.Error("the comparison ended without the third replica")
			}
			other.testReplica = compactedPeer(t, "", lostCompacted).testReplica
			r.heal(other, whole)
			r.wantValuesOf(whole.testReplica)
		})
	}
}

// It has no doubt before or after the comparison.
func TestAPeerThatCopiesAndFillsAGapDuringAComparisonIsNoVote(t *testing.T) {
	r, whole := withoutSegment(t, "own"), compactedPeer(t, "whole", lostCompacted)
	other := &fleetingCopy{wholePeer: wiped(t, r, "a=1 b=1")}
	other.states = []*testReplica{followerOf(t, "", r).testReplica, compactedPeer(t, "", lostCompacted).testReplica}
	r.heal(other, whole)
	r.wantValuesOf(whole.testReplica)
}

// fleetingCopy takes its next state whenever it is asked for its doubts.
type fleetingCopy struct {
	wholePeer
	states []*testReplica
}

func (p *fleetingCopy) DoubtedGaps() ([]wire.DoubtedGap, error) {
	if len(p.states) > 0 {
		p.testReplica, p.states = p.states[0], p.states[1:]
	}
	return nil, nil
}

func TestAPeerThatHasYetToCopyATombstoneRevivesNoKey(t *testing.T) {
	const script = "a=1 b=1 | c=1 | d=1 | c=- | e=1"
	r := &namedPeer{testReplica: scripted(t, script).compactBelow(3, 100).fromKafka(), name: "own"}
	r.compareOnce(wiped(t, compactedPeer(t, "leader", script), "a=1 b=1 c=1 d=1"))
	r.wantDamage("")
}

func TestAPeerWhoseLogEndsInTheGapIsAVote(t *testing.T) {
	const script = "a=1 b=1 | c=1 |"
	r, peer := scripted(t, script).fromKafka(2), wholePeer{&namedPeer{testReplica: scripted(t, script).fromKafka(2), name: "same"}}
	must(t, peer.l.updateCompaction(func(c *wire.Compaction) { c.Cleaned = 3 }))
	if peer.l.SetHighWatermark(3); r.l.GapsSettled() || !r.compareOnce(peer) {
		t.Error("the gap was not in doubt, or still is")
	}
}
