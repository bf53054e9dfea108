package storage

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// epochFaults change an epoch checkpoint beyond one bit. A nil result removes the file.
var epochFaults = map[string]func([]byte) []byte{
	"removed":    func([]byte) []byte { return nil },
	"empty":      func([]byte) []byte { return []byte{} },
	"no entries": func([]byte) []byte { return []byte("0\n0\n") },
	"truncated":  func(b []byte) []byte { return b[:len(b)/2] },
	"zeroed":     func(b []byte) []byte { return make([]byte, len(b)) },
	"later starts": func(b []byte) []byte {
		for _, start := range []int{14, 28, 42, 70, 84} {
			b = bytes.Replace(b, fmt.Appendf(nil, " %d\n", start), fmt.Appendf(nil, " %d\n", start+4), 1)
		}
		return b
	},
	"like retention": func(b []byte) []byte {
		return bytes.Replace(b, []byte("8\n1 0\n3 14\n"), []byte("7\n3 20\n"), 1)
	},
}

func changeEpochFile(t *testing.T, mem *vfs.Mem, change func([]byte) []byte) {
	name := filepath.Join(part, epochFile)
	if data := change(readFile(t, mem, name)); data == nil {
		remove(t, mem, name)
	} else {
		must(t, vfs.WriteFile(mem, name, data, 0o644))
	}
}

// afterStop opens a copy of a replica's disk as a clean shutdown or a crash leaves it, with a change.
func (r *testReplica) afterStop(clean bool, change func(*vfs.Mem)) *testReplica {
	must(r.t, r.l.checkpoint())
	if clean {
		must(r.t, r.m.Close())
	}
	return r.afterCrash(change)
}

func TestTheEpochsOfAMissingSegmentSurviveTheirCheckpoint(t *testing.T) {
	peer := epochReplica(t)
	for name, fault := range epochFaults {
		for _, base := range []int64{0, 20, 60, 80} {
			for _, clean := range []bool{true, false} {
				t.Run(fmt.Sprint(name, "/", base, "/", clean), func(t *testing.T) {
					r := epochReplica(t)
					if base == 80 { // no batch follows it
						roll(t, r.l)
					}
					r = r.afterStop(clean, func(mem *vfs.Mem) {
						changeEpochFile(t, mem, fault)
						remove(t, mem, segmentFile(base), filepath.Join(part, txnSumsFile))
					})
					for range 2 {
						r.wantDamage(fmt.Sprint(base, "-", base+19))
						if got, want := r.l.epochs.all(), peer.l.epochs.all(); !slices.Equal(got, want) {
							t.Fatalf("epochs are %v, want %v", got, want)
						}
						r.restart(func() {})
						must(t, r.l.ready())
					}
					r.wantRepairedFrom(peer)
				})
			}
		}
	}
}

func TestAFirstEpochAtTheNextSegmentIsRetentionOnlyIfAnotherBrokerHasRun(t *testing.T) {
	lose := func(mem *vfs.Mem) {
		changeEpochFile(t, mem, func(b []byte) []byte { return bytes.Replace(b, []byte("\n0 0\n"), []byte("\n0 20\n"), 1) })
		for _, suffix := range []string{logSuffix, indexSuffix, timeIndexSuffix} {
			must(t, mem.RemoveAll(filepath.Join(part, offsetName(0, suffix))))
		}
	}
	for _, clean := range []bool{true, false} {
		r := filledReplica(t).afterStop(clean, lose)
		r.wantDamage("0-19")
		r.wantRepairedFrom(filledReplica(t))
	}
	filledReplica(t).afterStop(true, func(mem *vfs.Mem) {
		lose(mem)
		patch(t, mem, "/d/"+logStartFile, func(b []byte) []byte { b[16] ^= 1; return b })
	}).wantDamage("0-19")
	for _, kafka := range []bool{false, true} {
		r := filledReplica(t)
		r.restart(func() {})
		r.restart(func() {
			if lose(r.fs); kafka {
				must(t, vfs.WriteFile(r.fs, "/d/"+logStartFile, []byte("0\n0\n"), 0o644))
			}
		})
		r.restart(func() {}) // a run that does not load the log
		for range 2 {
			if start := r.l.StartOffset(); start == 20 != kafka || r.l.Damaged() == kafka {
				t.Errorf("kafka=%v: the log starts at %d, with damage %v", kafka, start, r.l.Damage())
			}
			r.restart(func() {})
		}
	}
}

// staleReplica is filledReplica as a former leader has it: epoch 0 goes on beyond offset 50.
func staleReplica(t *testing.T) *testReplica {
	r := filledReplica(t)
	must(t, r.l.TruncateTo(50))
	for range 10 {
		appendPlain(t, r.l, 2, 0, "diverged")
	}
	r.l.SetHighWatermark(70) // as after an unclean election
	return r
}

// withoutEpochs has lost a segment and every copy of the epochs.
func withoutEpochs(r *testReplica, base int64) *testReplica {
	return r.afterStop(true, func(mem *vfs.Mem) {
		remove(r.t, mem, segmentFile(base), filepath.Join(part, epochFile), filepath.Join(part, txnSumsFile))
		patch(r.t, mem, filepath.Join(part, manifestFile), func([]byte) []byte { return nil })
	})
}

func TestRecordsOfUnknownEpochsComeOnlyFromAReplicaThatContinuesTheLog(t *testing.T) {
	r := withoutEpochs(filledReplica(t), 40)
	for range 2 {
		for _, c := range []struct {
			epoch int32
			end   int64
			want  bool
		}{{0, 40, false}, {0, 42, true}, {0, 60, true}, {0, 70, true}, {1, 52, false}, {1, 100, false}} {
			if got := r.l.GuessesEpochEnd(r.l.EndOffsetForEpoch(c.epoch), c.end); got != c.want {
				t.Errorf("a follower with epoch %d up to offset %d waits: %v", c.epoch, c.end, got)
			}
		}
		if err := r.repairFrom(staleReplica(t)); !errors.Is(err, ErrNoIntactCopy) {
			t.Fatalf("repair from a diverged replica: %v", err)
		}
		r.restart(func() {})
		must(t, r.l.ready())
	}
	shorter := filledReplica(t) // it has the epoch of the next batch
	must(t, shorter.l.TruncateTo(60))
	must(t, r.repairFrom(staleReplica(t), shorter))
	r.wantRepairedFrom(filledReplica(t))

	r = withoutEpochs(filledReplica(t), 40)
	r.acceptLoss(40, 60, wire.OutcomeUndecided)
	must(t, r.repairFrom(staleReplica(t)))
	if r.wantDamage(""); r.l.GuessesEpochEnd(r.l.EndOffsetForEpoch(0), 70) {
		t.Error("followers still wait after the loss was accepted")
	}
}

func TestRecordsOfUnknownEpochsAtTheLogEndAreRepaired(t *testing.T) {
	r := epochReplica(t)
	roll(t, r.l)
	withoutEpochs(r, 80).wantRepairedFrom(epochReplica(t))
}

func TestAMissingFirstSegmentShowsWithoutTheManifestAndTheEpochs(t *testing.T) {
	r := filledReplica(t)
	_, err := r.l.DeleteRecordsTo(20)
	must(t, errors.Join(err, r.l.retain(r.c.Now().UnixMilli())))
	r = withoutEpochs(r, 20)
	r.wantDamage("20-39")
	if must(t, r.repairFrom(filledReplica(t))); r.l.StartOffset() != 20 || r.l.EpochForOffset(20) != 0 {
		t.Errorf("the log starts at %d, with the epochs %v", r.l.StartOffset(), r.l.epochs.all())
	}
}

// gappedPeer lacks the batches of a range, as after compaction.
type gappedPeer struct {
	*testReplica
	gap offsetRange
}

func (p gappedPeer) Fetch(offset int64) ([]byte, error) {
	if p.gap.first <= offset && offset < p.gap.end {
		offset = p.gap.end
	}
	return p.testReplica.Fetch(offset)
}

func TestAPeerThatHasCompactedTheNextEpochAwayContinuesTheLog(t *testing.T) {
	r := withoutEpochs(epochReplica(t), 40)
	must(t, r.l.ready())
	r.l.SetHighWatermark(r.l.EndOffset())
	repair := &rewrite{log: r.l}
	if !repair.continues(gappedPeer{epochReplica(t), offsetRange{42, 70}}, 60) {
		t.Error("a peer with the same last batch does not continue the log")
	}
	if repair.continues(staleReplica(t), 60) {
		t.Error("a diverged peer continues the log")
	}
}

// uncommittedPeer can serve its batches above the high watermark.
type uncommittedPeer struct{ *testReplica }

func (p uncommittedPeer) FetchUncommitted(offset int64) ([]byte, error) {
	defer p.l.hw.Store(p.l.hw.Swap(p.l.EndOffset()))
	return p.Fetch(offset)
}

// No follower can commit it while the leader's epochs are a guess.
func TestAnUncommittedBatchShowsThatAPeerContinuesTheLog(t *testing.T) {
	for _, epoch := range []int32{4, 5} { // right, or corrupt
		r, peer := replicaOf(t, []int64{0, 2}, 0, 1), replicaOf(t, []int64{0, 2, 4}, 0, 1, 4)
		roll(t, r.l)
		last := record.Batch(peer.bytes()[len(r.bytes()):])
		last.SetLeaderEpoch(epoch)
		_, err := r.l.AppendFollower(last)
		must(t, err)
		peer.l.hw.Store(4)
		r = withoutEpochs(r, 0)
		r.wantDamage("0-3")
		if err := r.repairFrom(uncommittedPeer{peer}); err != nil {
			t.Errorf("epoch %d: %v", epoch, err)
		}
	}
}

// The manifest was written before the epoch began. A raised offset must not extend what it agrees on.
func TestACorruptBatchMakesNoManifestOverruleALaterEpoch(t *testing.T) {
	for at := range record.BatchHeaderSize {
		r := replicaOf(t, []int64{0, 2, 4, 6}, 0)
		roll(t, r.l)
		must(t, r.l.checkpoint())
		_, err := r.l.AppendFollower(batch(t, record.BatchOptions{BaseOffset: 8, LeaderEpoch: 12}, 2, 1000, "v"))
		must(t, errors.Join(err, r.m.Checkpoint()))
		r.crash(func() { r.flip(0, 8*(len(readFile(t, r.fs, segmentFile(0)))/2+at)+5) })
		if got := r.l.epochs.all(); !slices.Equal(got, []epochStart{{0, 0}, {12, 8}}) {
			t.Errorf("byte %d: the epochs are %v", at, got)
		}
	}
}
