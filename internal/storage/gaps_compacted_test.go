package storage

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

// namedPeer is a replica with a name of its own, which counts its fetches.
type namedPeer struct {
	*testReplica
	name    string
	fetches int
	before  func(offset int64)
}

func (p *namedPeer) String() string { return p.name }

func (p *namedPeer) Fetch(offset int64) ([]byte, error) {
	if p.fetches++; p.before != nil {
		p.before(offset)
	}
	return p.testReplica.Fetch(offset)
}

// scripted returns a compacted log with a batch for each word: "k=v", the tombstone "k=-", "1:k=v" in a
// transaction of producer 1, "1:commit" or "1:abort". A "|" rolls it.
func scripted(t *testing.T, script string) *testReplica {
	r := newTestReplica(t, unmerged...)
	r.l.SetConfig(topicConfig(t, "cleanup.policy", "compact"))
	sequences := map[int64]int32{}
	for word := range strings.FieldsSeq(script) {
		var o record.BatchOptions
		if len(word) > 1 && word[1] == ':' {
			id := int64(word[0] - '0')
			o, word = record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: id, Sequence: sequences[id]}}, word[2:]
		}
		switch key, value, data := strings.Cut(word, "="); {
		case data:
			if keyed(t, r.l, o, 1, key, value); o.Transactional {
				sequences[o.Producer.ID]++
			}
		case word == "|":
			if r.l.active().size.Load() > 0 {
				roll(t, r.l)
			}
		default:
			mark(t, r.l, o.Producer.ID, word == "commit")
		}
	}
	r.l.SetHighWatermark(r.l.EndOffset())
	return r
}

// compactBelow makes passes over the log below an offset. The third has removed tombstones and markers.
func (r *testReplica) compactBelow(passes int, below int64) *testReplica {
	r.l.SetConfig(topicConfig(r.t, unmerged...))
	for range passes {
		r.l.hw.Store(below)
		r.l.expiryDue.Store(true)
		r.m.cleaner.once(newCleanerRun(r.m.cleaner), r.c.Now())
		r.c.advance(time.Second)
	}
	r.l.SetConfig(topicConfig(r.t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0"))
	r.l.SetHighWatermark(r.l.EndOffset())
	return r
}

// fromKafka leaves the log as Kafka would, without some segments.
func (r *testReplica) fromKafka(lost ...int64) *testReplica {
	r.restart(func() {
		asKafkaLeftIt(r.t, r.fs)
		for _, base := range lost {
			removeMatching(r.t, r.fs, offsetName(base, ".*"))
		}
	})
	must(r.t, r.l.ready())
	return r
}

func (r *testReplica) wantValuesOf(peer *testReplica) {
	r.t.Helper()
	r.wantDamage("")
	got, want := committedView(r.t, r.l), committedView(r.t, peer.l)
	for _, view := range []map[string]string{got, want} {
		maps.DeleteFunc(view, func(_, v string) bool { return strings.HasSuffix(v, " ") }) // tombstones
	}
	if !maps.Equal(got, want) {
		r.t.Errorf("the log has %v, want %v", got, want)
	}
}

func TestPeersShowWhichSegmentsACompactedLogHasLost(t *testing.T) {
	for name, c := range map[string]struct {
		script string
		passes int
		damage string
	}{
		"last value":                {"a=1 b=1 | c=1 d=1 | d=2 | e=1", 1, "2-3"},
		"committed after the gap":   {"a=1 b=1 | 1:c=1 d=1 | d=2 1:commit | e=1", 1, "2-3"},
		"later value is aborted":    {"a=1 b=1 | c=1 d=1 | d=2 1:c=2 1:abort | e=1", 0, "2-3"},
		"tombstone":                 {"a=1 b=1 | a=- d=1 | d=2 | e=1", 0, "2-3"},
		"marker":                    {"a=1 1:b=1 | 1:abort d=1 | d=2 1:c=1 1:commit | e=1", 0, "2-3"},
		"after an empty segment":    {"a=1 b=1 | c=1 d=1 | a=2 b=2 | e=1", 1, "0-3"},
		"expired tombstone follows": {"a=1 b=1 | c=1 d=1 | d=- f=1 | e=1", 3, "2-3"},
	} {
		for _, kafka := range []bool{false, true} {
			t.Run(fmt.Sprint(name, kafka), func(t *testing.T) {
				r, peer := scripted(t, c.script).compactBelow(c.passes, 100), scripted(t, c.script)
				if kafka {
					r.fromKafka(2)
				} else {
					r.restart(func() { removeMatching(t, r.fs, ".barnabas_*", offsetName(2, ".*")) })
				}
				if r.compareOnce(peer); kafka && r.l.Rejections() == 0 { // otherwise the load may have found it
					t.Error("a coordinator would keep what it has loaded")
				}
				r.wantDamage(c.damage)
				r.reload()
				r.wantDamage(c.damage)
				must(t, r.repairFrom(peer))
				if r.reload(); !r.compareOnce(peer) {
					t.Error("a doubt remains")
				}
				r.wantValuesOf(peer)
			})
		}
	}
}

const lostValue = "a=1 b=1 | c=1 d=1 | d=2 | f=1 | e=1"

func TestNeitherScrubberNorCleanerHidesAGapThatWasNotCompared(t *testing.T) {
	r, peer, lagging := scripted(t, lostValue).fromKafka(2), scripted(t, lostValue), scripted(t, "a=1 b=1")
	r.l.SetConfig(topicConfig(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0"))
	cleanAll(t, r.m)
	if n := len(*r.l.segments.Load()); n != 3 {
		t.Errorf("the log has %d segments, want all merged but for the gap", n)
	}
	if r.scrub(); r.compareOnce(lagging) {
		t.Error("the comparison ended without a peer that may have the records")
	}
	r = r.afterCrash(func(*vfs.Mem) {})
	r.l.SetHighWatermark(r.l.EndOffset())
	r.compareOnce(peer)
	r.wantDamage("2-3")
}

func TestAPeerWithTheSameGapDoesNotRepairIt(t *testing.T) {
	r, whole := scripted(t, lostValue).fromKafka(2), scripted(t, lostValue)
	peers := []Peer{&namedPeer{testReplica: scripted(t, lostValue).fromKafka(2), name: "gapped"}, whole, whole}
	r.compareOnce(peers...)
	r.reload() // which forgets who has the records
	for range 2 {
		r.compareOnce(peers...)
		must(t, r.repairFrom(peers...))
	}
	r.wantValuesOf(whole)
}

// One replica has missed the tombstone of c, as a Kafka follower can.
func TestOneReplicaRevivesNoKeyThatTwoHaveDeleted(t *testing.T) {
	const script = "a=1 b=1 | c=1 | c=- | d=1 | e=1"
	r, healthy := scripted(t, script).compactBelow(3, 100).fromKafka(), scripted(t, script).compactBelow(3, 100)
	stale := &namedPeer{testReplica: scripted(t, script).fromKafka(3), name: "stale"}
	stale.l.SetHighWatermark(stale.l.EndOffset())
	if !r.compareOnce(stale, healthy) {
		t.Error("a doubt remains")
	}
	r.wantValuesOf(healthy)
}

func TestAGapIsComparedWithEachPeerOnce(t *testing.T) {
	const script = "a=1 b=1 | c=1 d=1 | d=2 b=2 | e=1"
	r, peer := scripted(t, script).compactBelow(1, 100).fromKafka(), &namedPeer{testReplica: scripted(t, script), name: "whole"}
	lagging := scripted(t, "a=1")
	if r.compareOnce(peer, lagging) || peer.fetches == 0 {
		t.Fatal("the gaps were not in doubt")
	}
	if peer.fetches = 0; r.compareOnce(peer, lagging) || peer.fetches > 0 {
		t.Errorf("a retry made %d fetches", peer.fetches)
	}
	if !r.compareOnce(peer) {
		t.Error("a doubt remains")
	}
	if r.reload(); !r.compareOnce(lagging) {
		t.Error("a restart renewed the doubt")
	}
}

func TestAPeerThatLagsOrCompactsShowsNoLoss(t *testing.T) {
	const script = "a=1 b=1 | c=1 f=1 | b=- g=1 | e=1"
	r, peer := scripted(t, script).compactBelow(3, 100).fromKafka(), &namedPeer{testReplica: scripted(t, script)}
	peer.l.hw.Store(4)
	if r.compareOnce(peer) {
		t.Error("the comparison ended before the peer had the tombstone")
	}
	r.wantDamage("")
	peer.l.hw.Store(7)
	peer.before = func(offset int64) {
		if offset > 1 && peer.l.cleaned.Load() < 0 {
			peer.compactBelow(3, 100)
		}
	}
	r.compareOnce(peer)
	r.wantDamage("")
}

// Its leader had compacted the gap for records that it has yet to fetch.
func TestAFollowerThatIsCatchingUpHasLostNothing(t *testing.T) {
	const script = "a=1 b=1 | b=2 c=1 | d=1 | e=1"
	r := scripted(t, script).fromKafka(2)
	r.compareOnce(scripted(t, script+" f=1 g=1 h=1 b=3 c=2"))
	r.wantDamage("")
}

// Whatever each replica has compacted, a healthy one shows no damage, and one without a segment regains all values.
func TestGapsOfIndependentlyCompactedLogs(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			script := ""
			for i := range 40 {
				put := fmt.Sprint("k", rng.IntN(10), "=", []string{"-", "v", "w"}[rng.IntN(3)])
				id := fmt.Sprint(1+rng.IntN(2), ":")
				script += " " + []string{put, put, id + put, id + put, id + "commit", id + "abort"}[rng.IntN(6)]
				if i%5 == 4 {
					script += " |"
				}
			}
			script += " 1:commit 2:abort | last=v"
			r := scripted(t, script).compactBelow(rng.IntN(4), rng.Int64N(60)).fromKafka()
			peer := scripted(t, script).compactBelow(rng.IntN(4), rng.Int64N(60)).fromKafka()
			if r.scrub(); !r.compareOnce(peer) {
				t.Error("a doubt remains")
			}
			r.wantDamage("")
			whole := scripted(t, script)
			r.fromKafka(5 * (1 + rng.Int64N(7))).compareOnce(whole)
			must(t, r.repairFrom(whole))
			r.wantValuesOf(whole)
		})
	}
}

func TestACompactedLogThatLosesItsFirstSegmentRevivesNoKey(t *testing.T) {
	const script = "a=1 b=1 | b=- c=1 | d=1"
	for _, kafka := range []bool{false, true} {
		r, peer := scripted(t, script).compactBelow(3, 100), scripted(t, script)
		if kafka {
			r.fromKafka(0)
		} else {
			r.restart(func() { removeMatching(t, r.fs, ".barnabas_*", offsetName(0, ".*")) })
		}
		must(t, r.l.ready())
		r.wantDamage("0-1")
		r.reload()
		must(t, r.repairFrom(peer))
		r.wantValuesOf(peer)
	}
}

func TestRecordsThatWereDeletedFromACompactedLogAreNoLoss(t *testing.T) {
	r := scripted(t, lostValue)
	must(t, r.l.RaiseStartOffset(4))
	r.fromKafka(0, 2).wantDamage("")
}

// The replica that would contradict it is down or behind, as during a rolling migration.
func TestAMinorityFillsAGapOnlyIfItCannotHaveMissedATombstone(t *testing.T) {
	const script = "a=1 b=1 | c=1 | c=- | d=1 | e=1"
	r, lagging := scripted(t, script).compactBelow(3, 100).fromKafka(), scripted(t, "a=1")
	stale := &namedPeer{testReplica: scripted(t, script).fromKafka(3), name: "stale"}
	stale.l.SetHighWatermark(stale.l.EndOffset())
	if r.compareOnce(stale, lagging) {
		t.Error("the comparison ended without the third replica")
	}
	r.wantDamage("")
	if !r.compareOnce(stale, scripted(t, script).compactBelow(3, 100)) {
		t.Error("a doubt remains")
	}
	r.wantDamage("")

	r = scripted(t, lostValue).fromKafka(2)
	r.compareOnce(&namedPeer{testReplica: scripted(t, lostValue), name: "whole"}, lagging)
	r.wantDamage("2-3")
}

func TestACoordinatorWaitsBrieflyForTheComparisonOfGaps(t *testing.T) {
	const script = "a=1 b=1 | c=1 d=1 | d=2 | e=1"
	for name, end := range map[string]func(*testReplica){
		"compared":     func(r *testReplica) { r.compare(&namedPeer{testReplica: scripted(t, script), name: "peer"}) },
		"no response":  func(r *testReplica) { r.c.advance(maxGapWait) },
		"only replica": func(r *testReplica) { r.l.SetReplicated(false) },
	} {
		r := scripted(t, script).fromKafka(2)
		if r.l.SetReplicated(true); !r.l.AwaitsGapComparison() {
			t.Fatal("the gap is not awaited")
		}
		if end(r); r.l.AwaitsGapComparison() {
			t.Errorf("%s: the wait does not end", name)
		}
	}
}
