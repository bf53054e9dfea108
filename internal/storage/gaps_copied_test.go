package storage

import (
	"slices"
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
)

// The replicas have compacted g, so no log has every record after the segment with c.
const lostCompacted = "a=1 b=1 | c=1 d=1 | g=1 d=2 | g=2 f=1 | e=1"

func compactedPeer(t *testing.T, name, script string) *namedPeer {
	return &namedPeer{testReplica: scripted(t, script).compactBelow(1, 100), name: name}
}

// withoutSegment returns a compacted log that has lost the segment with c, and every sign of that.
func withoutSegment(t *testing.T, name string) *namedPeer {
	p := compactedPeer(t, name, lostCompacted)
	p.fromKafka(2).l.SetHighWatermark(p.l.EndOffset())
	return p
}

func (r *testReplica) DoubtedGaps() ([]wire.DoubtedGap, error) {
	if r.unknown {
		return nil, nil
	}
	return wire.DecodeDoubtedGaps(wire.EncodeDoubtedGaps(r.l.DoubtedGaps(0, maxOffset))), nil
}

// fetchUntil copies a leader's log up to an offset, as a fetcher does.
func (r *testReplica) fetchUntil(leader *testReplica, until int64) {
	for r.l.EndOffset() < min(until, leader.l.EndOffset()) {
		from := r.l.EndOffset()
		set, err := leader.Fetch(from)
		must(r.t, err)
		s, last := record.Split(set), from
		for s.Next() {
			last = s.Batch().BaseOffset()
		}
		must(r.t, r.l.InheritCompaction(leader.l.Compaction()))
		must(r.t, r.l.InheritGaps(leader.l.DoubtedGaps(from, last)))
		_, err = r.l.AppendFollower(set[:s.Whole()])
		must(r.t, err)
		r.l.SetHighWatermark(r.l.EndOffset())
	}
}

func followerOf(t *testing.T, name string, leader *namedPeer) *namedPeer {
	p := &namedPeer{testReplica: scripted(t, ""), name: name}
	p.fetchUntil(leader.testReplica, maxOffset)
	return p
}

// heal compares and repairs a log until nothing is in doubt.
func (r *testReplica) heal(peers ...Peer) {
	r.t.Helper()
	for range 4 {
		if r.compareOnce(peers...) && !r.l.Damaged() {
			return
		}
		must(r.t, r.repairFrom(peers...))
	}
	r.t.Error("a doubt remains")
}

// setAsideKeys returns the keys in the set-aside files.
func (r *testReplica) setAsideKeys() (keys []string) {
	for _, f := range r.l.dir().setAside.snapshot() {
		for s := record.Split(readFile(r.t, r.fs, f.Path)); s.Next(); {
			must(r.t, s.Batch().Each(0, func(x *record.Record) error { keys = append(keys, string(x.Key)); return nil }))
		}
	}
	return keys
}

func TestACopyOfAGapDoesNotOutvoteTheIntactReplica(t *testing.T) {
	for _, followerFirst := range []bool{false, true} {
		leader, whole := withoutSegment(t, "leader"), compactedPeer(t, "whole", lostCompacted)
		follower := followerOf(t, "follower", leader)
		follower.reload()
		follower.l.SetHighWatermark(follower.l.EndOffset())
		if followerFirst {
			follower.heal(leader, whole)
		}
		leader.heal(follower, whole)
		follower.heal(leader, whole)
		leader.wantValuesOf(whole.testReplica)
		follower.wantValuesOf(whole.testReplica)
	}
}

func TestADoubtOutlivesTheReplicaThatLostTheSegment(t *testing.T) {
	whole := compactedPeer(t, "whole", lostCompacted)
	first := followerOf(t, "first", withoutSegment(t, "gone"))
	second := followerOf(t, "second", first)
	second.heal(first, whole)
	second.wantValuesOf(whole.testReplica)
}

func TestACopyOfAHealthyLogSettlesItsGapsOnceItHasCaughtUp(t *testing.T) {
	leader := compactedPeer(t, "leader", lostCompacted)
	leader.fromKafka().l.SetHighWatermark(leader.l.EndOffset())
	follower, other := &namedPeer{testReplica: scripted(t, ""), name: "follower"}, &namedPeer{testReplica: scripted(t, lostCompacted), name: "other"}
	follower.fetchUntil(leader.testReplica, 6)
	if follower.compareOnce(other, leader) || other.fetches > 1 {
		t.Errorf("a follower that is catching up compared its gaps, in %d fetches", other.fetches)
	}
	follower.fetchUntil(leader.testReplica, maxOffset)
	if !leader.compareOnce(follower, other) || !follower.compareOnce(leader, other) {
		t.Error("a doubt remains")
	}
	follower.wantValuesOf(other.testReplica)
	if keys := slices.Concat(leader.setAsideKeys(), follower.setAsideKeys()); len(keys) > 0 {
		t.Errorf("set %v aside", keys)
	}
}

func TestARepairInheritsTheDoubtOfItsSource(t *testing.T) {
	gapped, whole, r := withoutSegment(t, "gapped"), compactedPeer(t, "whole", lostCompacted), compactedPeer(t, "repaired", lostCompacted)
	r.removeSegments(2)
	must(t, r.repairFrom(gapped)) // the third replica is down
	gapped.heal(r, whole)
	r.heal(gapped, whole)
	gapped.wantValuesOf(whole.testReplica)
	r.wantValuesOf(whole.testReplica)
}

func TestARepairDestroysNoRecordsInAGapThatItsSourceDoubts(t *testing.T) {
	const script = "a=1 b=1 | c=1 d=1 | g=1 d=2 | g=- f=1 | e=1"
	for name, c := range map[string]struct {
		passes       int // of the source, whose Cleaned decides whether the logs can be spliced
		third, aside bool
	}{
		"another source": {third: true},
		"a splice":       {passes: 1},
		"the whole log":  {aside: true},
	} {
		t.Run(name, func(t *testing.T) {
			gapped := &namedPeer{testReplica: scripted(t, script).compactBelow(c.passes, 100).fromKafka(2), name: "gapped"}
			gapped.l.SetHighWatermark(gapped.l.EndOffset())
			r, peers := scripted(t, script).compactBelow(3, 100), []Peer{gapped}
			if c.third {
				peers = append(peers, scripted(t, script))
			}
			r.removeSegments(0)
			must(t, r.repairFrom(peers...))
			if _, kept := committedView(t, r.l)["c"]; kept == c.aside || slices.Contains(r.setAsideKeys(), "c") != c.aside {
				t.Errorf("the log has c: %t; set aside: %v", kept, r.setAsideKeys())
			}
		})
	}
}

// Kafka and older releases copy a gap without the doubt.
func TestAReplicaThatCannotHaveMissedATombstoneIsNotOutvoted(t *testing.T) {
	for name, c := range map[string]struct {
		script       string
		ours, theirs int // passes
	}{
		"it has every later record":    {lostCompacted, 1, 0},
		"this log has every later one": {"a=1 b=1 | d=1 c=1 | g=1 d=2 | g=2 f=1 | e=1", 0, 1},
		"an older value remains":       {"c=0 b=1 | c=1 d=1 | g=1 d=2 | g=2 f=1 | e=1", 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			r, same := scripted(t, c.script).compactBelow(c.ours, 100).fromKafka(2), scripted(t, c.script).fromKafka(2)
			same.l.SetHighWatermark(same.l.EndOffset())
			whole := &namedPeer{testReplica: scripted(t, c.script).compactBelow(c.theirs, 100), name: "whole"}
			r.heal(same, whole)
			r.wantValuesOf(whole.testReplica)
		})
	}
}

func TestRecordsThatOnlyAMinorityHasAreSetAside(t *testing.T) {
	for _, absent := range []bool{false, true} {
		r, other := withoutSegment(t, "own"), withoutSegment(t, "same")
		if absent {
			other.testReplica = scripted(t, "a=1")
		}
		whole := compactedPeer(t, "whole", lostCompacted)
		for range 2 {
			if r.compareOnce(other, whole) == absent {
				t.Errorf("a replica is absent: %t, and so is the doubt", absent)
			}
			r.reload()
		}
		r.wantDamage("")
		if keys := r.setAsideKeys(); !slices.Equal(keys, []string{"c"}) {
			t.Errorf("set %v aside", keys)
		}
	}
}

func TestOneOfTwoReplicasRevivesNoKeyIfItHasEvidentlyMissedTombstones(t *testing.T) {
	for name, script := range map[string]string{
		"before the gap": "x=1 b=1 | a=1 y=1 f=1 c=1 | d=1 g=1 | c=- y=- | e=1",
		"after the gap":  "x=1 b=1 | a=1 f=1 h=1 c=1 | y=1 g=1 | c=- y=- | e=1",
	} {
		t.Run(name, func(t *testing.T) {
			r, stale := scripted(t, script).compactBelow(3, 100).fromKafka(), scripted(t, script).fromKafka(8)
			stale.l.SetHighWatermark(stale.l.EndOffset())
			r.heal(stale)
			if view := committedView(t, r.l); view["c"]+view["y"] != "" {
				t.Errorf("the log has %v", view)
			}
			if keys := strings.Join(r.setAsideKeys(), ""); keys != "c" {
				t.Errorf("set %q aside", keys)
			}
		})
	}
}

func TestOneLostSegmentDoesNotExplainAnother(t *testing.T) {
	const script = "a=1 b=1 | c=1 d=1 | h=1 i=1 | j=1 k=1 | g=1 d=2 | g=2 f=1 | e=1"
	r, whole := scripted(t, script).compactBelow(1, 100).fromKafka(2, 6), compactedPeer(t, "whole", script)
	r.heal(whole)
	r.wantValuesOf(whole.testReplica)
}
