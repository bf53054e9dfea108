package storage

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

// removeMatching removes the files of the partition directory that match any pattern.
func removeMatching(t *testing.T, mem *vfs.Mem, patterns ...string) {
	for name := range list(t, mem, part) {
		for _, pattern := range patterns {
			if ok, _ := filepath.Match(pattern, name); ok {
				must(t, mem.RemoveAll(filepath.Join(part, name)))
			}
		}
	}
}

// asKafkaLeftIt removes all that this release adds to a log's files.
func asKafkaLeftIt(t *testing.T, mem *vfs.Mem) {
	removeMatching(t, mem, ".barnabas_*")
	must(t, vfs.WriteFile(mem, "/d/"+logStartFile, []byte("0\n0\n"), 0o644))
}

func (r *testReplica) compareOnce(peers ...Peer) bool {
	c := r.m.NewComparer(nil)
	c.pace.set(math.MaxInt64)
	return c.Compare(r.l, peers, 100)
}

// wantRepair checks that damage survives a restart, and that a peer then restores the log.
func (r *testReplica) wantRepair(damage string, peer *testReplica) {
	r.t.Helper()
	must(r.t, r.l.ready())
	r.wantDamage(damage)
	r.reload()
	r.wantDamage(damage)
	must(r.t, r.repairFrom(peer))
	r.reload()
	if r.wantDamage(""); contents(r.t, r.l) != contents(r.t, peer.l) {
		r.t.Errorf("the log has %s, want %s", contents(r.t, r.l), contents(r.t, peer.l))
	}
}

func TestSegmentsThatAreRemovedWithTheManifestAreRepaired(t *testing.T) {
	for damage, bases := range map[string][]int64{"0-19": {0}, "40-59": {40}, "60-79": {60}, "0-19 40-59": {0, 40}, "0-79": {0, 20, 40, 60}} {
		for _, suffix := range []string{logSuffix, ".*"} {
			for _, crash := range []bool{false, true} {
				t.Run(fmt.Sprint(damage, suffix, crash), func(t *testing.T) {
					r, want := filledReplica(t), damage
					lose := func(mem *vfs.Mem) {
						removeMatching(t, mem, ".barnabas_*")
						for _, base := range bases {
							removeMatching(t, mem, offsetName(base, suffix))
						}
					}
					if r.reload(); crash {
						r = r.afterCrash(lose)
					} else {
						r.restart(func() { lose(r.fs) })
						r.scrub() // which must not leave it idle
					}
					if len(bases) == 4 && suffix == logSuffix { // the indexes show the bounds
						want = "0-19 20-39 40-59 60-79"
					}
					r.wantDamage(want)
					r.wantRepair(want, filledReplica(t))
				})
			}
		}
	}
}

func TestAnActiveSegmentThatIsRemovedWithTheManifestIsALoss(t *testing.T) {
	r := filledReplica(t)
	var survey Survey
	r.restart(func() {
		removeMatching(t, r.fs, manifestFile, offsetName(80, ".*"))
		var err error
		survey, err = TakeSurvey(r.fs, []string{"/d"}, "boot")
		must(t, err)
	})
	if must(t, r.l.ready()); !survey.Shrunk(r.m, tp0) {
		t.Error("the log passes for complete")
	}
}

func TestALostManifestHidesNoSegmentWithTheLogStartOffset(t *testing.T) {
	build := func() *testReplica {
		r := filledReplica(t)
		_, err := r.l.DeleteRecordsTo(31) // within a batch
		must(t, err)
		return r
	}
	for _, kafka := range []bool{false, true} {
		r := build()
		r.restart(func() {
			if removeMatching(t, r.fs, manifestFile, offsetName(0, ".*"), offsetName(20, ".*")); kafka {
				asKafkaLeftIt(t, r.fs)
				must(t, vfs.WriteFile(r.fs, "/d/"+logStartFile, []byte("0\n1\nt 0 31\n"), 0o644))
			}
		})
		r.wantRepair("31-39", build())
	}
}

func TestLosingBothManifestsHidesNoSegmentOfACompactedLog(t *testing.T) {
	for _, base := range []int64{-1, 0, 3, 6, 9, 12} {
		for _, suffix := range []string{logSuffix, ".*"} {
			t.Run(fmt.Sprint(base, suffix), func(t *testing.T) {
				r := tableReplica(t, 3, true)
				empty := base < 0 || len(readFile(t, r.fs, segmentFile(base))) == 0
				r.restart(func() { removeMatching(t, r.fs, manifestFile+"*", offsetName(base, suffix)) })
				if must(t, r.l.ready()); !r.l.Damaged() && !empty || r.l.Damaged() && base < 0 {
					t.Fatalf("damage is %v", r.l.Damage())
				}
				must(t, r.repairFrom(tableReplica(t, 3, true)))
				r.wantTable()
			})
		}
	}
}

func TestIndexesShowWhichSegmentsADirectoryOfKafkaHasLost(t *testing.T) {
	for _, base := range []int64{0, 40, 60} {
		r := filledReplica(t)
		r.restart(func() { asKafkaLeftIt(t, r.fs); remove(t, r.fs, segmentFile(base)) })
		r.scrub()
		r.wantDamage(fmt.Sprint(base, "-", base+19))
		r.wantRepair(fmt.Sprint(base, "-", base+19), filledReplica(t))
	}
}

func TestPeersShowWhichSegmentsADirectoryOfKafkaHasLost(t *testing.T) {
	for name, find := range map[string]func(*testReplica){
		"read":  func(r *testReplica) { readAll(t, r.l, 40, 100, 1000) },
		"scrub": (*testReplica).scrub,
	} {
		t.Run(name, func(t *testing.T) {
			r, gapped, lagging, whole := filledReplica(t), filledReplica(t), filledReplica(t), filledReplica(t)
			for _, r := range []*testReplica{r, gapped} {
				r.restart(func() { asKafkaLeftIt(t, r.fs); removeMatching(t, r.fs, offsetName(40, ".*")) })
			}
			lagging.l.SetHighWatermark(50)
			find(r)
			if r.compareOnce(gapped, lagging) {
				t.Error("the comparison ended without a peer that may have the records")
			}
			r.wantDamage("")
			r.compareOnce(gapped, whole)
			r.wantRepair("40-59", whole)
		})
	}
}

// The first segment has lost only its last record, so it looks as if its successor were missing.
func TestALogThatWasOnceCompactedLacksNoSegment(t *testing.T) {
	build := func(compact bool) *testReplica {
		r := newTestReplica(t)
		for _, keys := range []string{"a b x", "x y", "c y", "d"} {
			for key := range strings.FieldsSeq(keys) {
				keyed(t, r.l, record.BatchOptions{}, 1, key, "v")
			}
			roll(t, r.l)
		}
		if r.l.SetHighWatermark(r.l.EndOffset()); compact {
			r.l.SetConfig(topicConfig(t, unmerged...))
			cleanAll(t, r.m)
		}
		r.l.SetConfig(topicConfig(t))
		return r
	}
	r := build(true)
	want := contents(t, r.l)
	r.restart(func() { asKafkaLeftIt(t, r.fs); remove(t, r.fs, "/d/"+cleanerFile) })
	for range 2 {
		r.scrub()
		if !r.compareOnce(build(true)) {
			t.Error("a doubt remains")
		}
		if r.wantDamage(""); contents(t, r.l) != want {
			t.Errorf("the log has %s, want %s", contents(t, r.l), want)
		}
		r.restart(func() { removeMatching(t, r.fs, manifestFile+"*") })
	}
}

func TestAPeerThatWasNeverCompactedFillsNoGapOfOneThatWas(t *testing.T) {
	r, peer := tableReplica(t, 3, true), tableReplica(t, 3, false)
	r.l.SetConfig(topicConfig(t))
	r.restart(func() { asKafkaLeftIt(t, r.fs); remove(t, r.fs, "/d/"+cleanerFile) })
	r.scrub()
	r.compareOnce(peer)
	r.wantDamage("")
}

// These remove the manifest, and a crash can leave the checkpoints and indexes behind.
func TestACrashWhileTheLogStartMovesLeavesNoDamage(t *testing.T) {
	for name, move := range map[string]func(*testReplica) error{
		"restart": func(r *testReplica) error { return r.l.TruncateFullyAndStartAt(1000) },
		"retention": func(r *testReplica) error {
			r.l.SetConfig(topicConfig(t, "retention.bytes", "1"))
			return r.l.retain(r.c.Now().UnixMilli())
		},
	} {
		for _, full := range []bool{false, true} {
			t.Run(fmt.Sprint(name, full), func(t *testing.T) {
				r := filledReplica(t)
				must(t, r.m.Close())
				var crashes []*vfs.Mem
				r = r.reopenedOn(r.fs, vfs.NewFaulty(killedAtEachStep(r.fs, &crashes), func(op vfs.Op, name string, _ int) error {
					if full && op == vfs.OpWrite && strings.Contains(name, manifestFile) {
						return syscall.ENOSPC
					}
					return nil
				}))
				must(t, errors.Join(r.l.ready(), move(r)))
				for _, mem := range append(crashes, r.fs.CrashClone(vfs.KillProcess, nil), r.fs.CrashClone(vfs.LoseUnsynced, nil)) {
					after := r.reopenedOn(mem, mem)
					for range 2 {
						must(t, after.l.ready())
						after.wantDamage("")
						after = after.afterCrash(func(*vfs.Mem) {})
					}
				}
			})
		}
	}
}

func TestAnInterruptedDeletionByKafkaLeavesNoDamage(t *testing.T) {
	r := filledReplica(t)
	must(t, r.m.Checkpoint())
	r.reload()
	after := r.afterCrash(func(mem *vfs.Mem) {
		asKafkaLeftIt(t, mem)
		must(t, mem.Rename(segmentFile(0), segmentFile(0)+deletedSuffix))
	})
	if after.wantDamage(""); after.l.StartOffset() != 20 || bytes.Equal(after.bytes(), r.bytes()) {
		t.Errorf("the log starts at %d", after.l.StartOffset())
	}
}

// One segment cannot hold more than 2 GiB.
func TestARangeOfUnknownSizeIsRepairedIntoSeveralSegments(t *testing.T) {
	for _, bases := range [][]int64{{0, 20, 40}, {20, 40, 60}} {
		r, peer := filledReplica(t), filledReplica(t)
		size := len(readFile(t, r.fs, segmentFile(0)))
		must(t, r.m.Close())
		removeMatching(t, r.fs, manifestFile)
		for _, base := range bases {
			removeMatching(t, r.fs, offsetName(base, ".*"))
		}
		var crashes []*vfs.Mem
		r = r.reopenedOn(r.fs, killedAtEachStep(r.fs, &crashes))
		r.l.SetConfig(topicConfig(t, "segment.bytes", fmt.Sprint(size)))
		must(t, r.repairFrom(peer))
		r.wantDamage("")
		for _, s := range *r.l.segments.Load() {
			if s.size.Load() >= int64(2*size) {
				t.Errorf("segment %d has %d bytes, and segment.bytes is %d", s.base, s.size.Load(), size)
			}
		}
		for i, mem := range append(crashes, r.fs.CrashClone(vfs.LoseUnsynced, nil)) {
			after := r.reopenedOn(mem, mem)
			if must(t, after.repairFrom(peer)); !bytes.Equal(after.bytes(), peer.bytes()) {
				t.Fatalf("after crash %d the log has %s", i, contents(t, after.l))
			}
		}
	}
}

func TestARepairThatFailsAfterASplitIsRepeated(t *testing.T) {
	r, peer, failing := filledReplica(t), filledReplica(t), true
	must(t, r.m.Close())
	removeMatching(t, r.fs, manifestFile, offsetName(0, ".*"), offsetName(20, ".*"))
	r = r.reopenedOn(r.fs, vfs.NewFaulty(r.fs, func(op vfs.Op, name string, _ int) error {
		if failing && op == vfs.OpWrite && strings.HasSuffix(name, timeIndexSuffix+cleanedSuffix) {
			return syscall.ENOSPC
		}
		return nil
	}))
	r.l.SetConfig(topicConfig(t, "segment.bytes", "900"))
	if err := r.repairFrom(peer); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	failing = false
	if must(t, r.repairFrom(peer)); !bytes.Equal(r.bytes(), peer.bytes()) {
		t.Errorf("the log has %s", contents(t, r.l))
	}
}

func TestACrashWithoutManifestAndEpochsHidesNoFirstSegment(t *testing.T) {
	r := filledReplica(t)
	r.reload()
	for _, suffix := range []string{logSuffix, ".*"} {
		after := r.afterCrash(func(mem *vfs.Mem) { removeMatching(t, mem, manifestFile, epochFile, offsetName(0, suffix)) })
		after.wantRepair("0-19", filledReplica(t))
	}
}

func TestAnEmptySegmentBeforeAGapIsNoSignOfALostManifest(t *testing.T) {
	r := newTestReplica(t)
	must(t, r.l.rollTo(10))
	appendPlain(t, r.l, 2, r.c.Now().UnixMilli(), "v")
	must(t, r.l.RaiseStartOffset(5))
	r.reload()
	r.wantDamage("")
}

// Nothing had been fsynced, so the recovery point is no evidence.
func TestAKillBeforeTheFirstFlushHidesNoFirstSegment(t *testing.T) {
	r := filledReplica(t)
	r.reload()
	r = r.afterCrash(func(mem *vfs.Mem) {
		removeMatching(t, mem, ".barnabas_*", epochFile, offsetName(0, ".*"))
		must(t, vfs.WriteFile(mem, "/d/"+recoveryPointFile, []byte("0\n1\nt 0 0\n"), 0o644))
	})
	r.wantRepair("0-19", filledReplica(t))
}

func TestAnUnrepairedSegmentStaysMissingWithoutTheManifest(t *testing.T) {
	for _, files := range []string{manifestFile, ".barnabas_*"} {
		r := filledReplica(t)
		r.removeSegments(20)
		r.restart(func() { removeMatching(t, r.fs, files) })
		r.wantRepair("20-39", filledReplica(t))
	}
}

func TestIndexesShowALostFirstSegmentAfterAPowerLossIfTheStartIsLostToo(t *testing.T) {
	r := filledReplica(t)
	r.reload()
	r.kill(func() {
		removeMatching(t, r.fs, ".barnabas_*")
		remove(t, r.fs, segmentFile(0))
		remove(t, r.fs, "/d/.barnabas_boot_id")
		patch(t, r.fs, "/d/log-start-offset-checkpoint", func(b []byte) []byte { return b[1:] })
	})
	must(t, r.l.ready())
	r.wantDamage("0-19")
}
