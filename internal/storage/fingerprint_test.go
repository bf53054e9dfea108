package storage

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// otherSegment returns n batches of another partition from an offset on. With the value "other",
// they have the offsets, epochs and sizes of a filledReplica's.
func otherSegment(t *testing.T, first, n int64, value string) (data []byte) {
	for offset := first; offset < first+2*n; offset += 2 {
		o := record.BatchOptions{BaseOffset: offset, LeaderEpoch: int32(offset / 50)}
		data = append(data, batch(t, o, 2, newClock().Now().UnixMilli(), fmt.Sprint(value, " ", offset/2))...)
	}
	return data
}

func (r *testReplica) overwrite(base int64, data []byte) {
	must(r.t, vfs.WriteFile(r.fs, segmentFile(base), data, 0o644))
}

func (r *testReplica) swap(a, b int64) {
	first := readFile(r.t, r.fs, segmentFile(a))
	r.overwrite(a, readFile(r.t, r.fs, segmentFile(b)))
	r.overwrite(b, first)
}

func (r *testReplica) cutFiles() (all []byte) {
	for name := range list(r.t, r.fs, part) {
		if strings.HasSuffix(name, cutSuffix) {
			all = append(all, readFile(r.t, r.fs, filepath.Join(part, name))...)
		}
	}
	return all
}

// downtimes are the states of a broker in which its files can change.
var downtimes = map[string]func(*testReplica, func()){
	"stopped": (*testReplica).restart,
	"running": func(r *testReplica, change func()) { r.reload(); change() },
	"killed": func(r *testReplica, change func()) {
		must(r.t, r.l.checkpoint())
		r.kill(func() {
			must(r.t, vfs.WriteFile(r.fs, "/d/recovery-point-offset-checkpoint", []byte("0\n1\nt 0 0\n"), 0o644))
			change()
		})
	},
}

func TestASegmentOfAnotherPartitionIsRepaired(t *testing.T) {
	peer := filledReplica(t)
	for kind, data := range map[string][]byte{
		"same": otherSegment(t, 60, 10, "other"), "smaller": otherSegment(t, 60, 10, ""), "larger": otherSegment(t, 60, 10, "much larger"),
		"fewer": otherSegment(t, 60, 5, "other"), "more": otherSegment(t, 60, 30, "other"),
		"above": otherSegment(t, 64, 8, "much larger"), "below": otherSegment(t, 56, 12, "other"), "earlier epoch": otherSegment(t, 44, 20, "other"),
	} {
		for state, during := range downtimes {
			for _, scrubbed := range []bool{false, true} {
				t.Run(fmt.Sprint(kind, "/", state, "/", scrubbed), func(t *testing.T) {
					r := filledReplica(t)
					during(r, func() { r.overwrite(60, data) })
					if scrubbed {
						r.scrub()
					} else if s, err := r.l.Read(70, 1000, 100, true); !errors.Is(err, ErrDamaged) {
						s.Release()
						t.Fatalf("the read returns %v", err)
					}
					r.wantDamage("60-79")
					r.reload()
					r.wantDamage("60-79")
					r.wantRepairedFrom(peer)
					if cut, _ := r.l.Cut(9); cut != wire.CutNone || !bytes.Equal(r.cutFiles(), data) {
						t.Errorf("the file is not kept, or may be restored: %v", cut)
					}
				})
			}
		}
	}
}

func TestSwappedSegmentsAreRepaired(t *testing.T) {
	peer := filledReplica(t)
	for _, pair := range [][2]int64{{0, 20}, {0, 60}, {20, 40}, {40, 60}} {
		for state, during := range downtimes {
			t.Run(fmt.Sprint(pair, state), func(t *testing.T) {
				r := filledReplica(t)
				during(r, func() { r.swap(pair[0], pair[1]) })
				r.scrub()
				r.wantDamage(fmt.Sprintf("%d-%d %d-%d", pair[0], pair[0]+19, pair[1], pair[1]+19))
				r.wantRepairedFrom(peer)
			})
		}
	}
}

// Its log end is unknown, so the replica has lost its tail.
func TestAForeignActiveSegmentIsSetAside(t *testing.T) {
	for _, state := range []string{"stopped", "killed"} {
		r, data := filledReplica(t), otherSegment(t, 80, 10, "other")
		downtimes[state](r, func() { r.overwrite(80, data) })
		must(t, r.l.ready())
		if cut, _ := r.l.Cut(9); r.l.EndOffset() != 80 || !r.l.tailDropped.Load() || cut != wire.CutNone || !bytes.Equal(r.cutFiles(), data) {
			t.Fatalf("%s: the log ends at %d; %v", state, r.l.EndOffset(), cut)
		}
		appendPlain(t, r.l, 2, 1, "new")
		if r.kill(func() {}); r.l.EndOffset() != 82 {
			t.Errorf("%s: the new records are taken for foreign", state)
		}
	}
}

func TestTheOnlySegmentIsCheckedWhileTheBrokerRuns(t *testing.T) {
	r := newTestReplica(t)
	appendPlain(t, r.l, 2, r.c.Now().UnixMilli(), "value 0")
	r.overwrite(0, otherSegment(t, 0, 1, "other"))
	r.scrub()
	r.wantDamage("0-1")
}

// A transaction writes identical markers to its partitions.
func TestAMarkerIdentifiesNoSegment(t *testing.T) {
	fill := func(key string) *testReplica {
		r := newTestReplica(t)
		r.produceTxn(1, 0, key)
		roll(t, r.l)
		mark(t, r.l, 1, true)
		appendPlain(t, r.l, 2, 1, key)
		roll(t, r.l)
		return r
	}
	r, other := fill("a"), fill("b")
	r.restart(func() { r.overwrite(1, readFile(t, other.fs, segmentFile(1))) })
	r.scrub()
	r.wantDamage("1-3")
}

func TestAMisdirectedWriteAtTheStartCostsOnlyItsBatches(t *testing.T) {
	r, block := filledReplica(t), otherSegment(t, 20, 3, "other")
	r.restart(func() {
		patch(t, r.fs, segmentFile(20), func(b []byte) []byte { copy(b, block[:len(block)-30]); return b })
	})
	r.scrub()
	r.wantDamage("20-25")
	r.wantRepairedFrom(filledReplica(t))
}

func TestAForeignSegmentIsNeitherCompactedNorExpired(t *testing.T) {
	r, peer := tableReplica(t, 3, true), tableReplica(t, 3, true)
	r.restart(func() { r.overwrite(3, batch(t, record.BatchOptions{BaseOffset: 3}, 3, 1, strings.Repeat("x", 100))) })
	r.l.SetHighWatermark(r.l.EndOffset())
	r.l.cleaned.Store(-1)
	for r.m.cleaner.once(newCleanerRun(r.m.cleaner), r.c.Now()) {
	}
	r.wantDamage("3-5")
	must(t, r.repairFrom(peer))
	r.wantTable()

	r = filledReplica(t)
	r.restart(func() {
		r.overwrite(0, batch(t, record.BatchOptions{}, 20, 1, strings.Repeat("old", 100)))
		r.removeFile(offsetName(0, timeIndexSuffix))
	})
	r.reload()
	r.wantRetained(time.Second, 0)
	r.wantDamage("0-19")
}

func TestTheOnlyReplicaCanKeepOrDropAForeignSegment(t *testing.T) {
	own, data := readFile(t, filledReplica(t).fs, segmentFile(20)), otherSegment(t, 20, 10, "much larger")
	for exit, act := range map[string]func(*testReplica){
		"restore": func(r *testReplica) { r.restart(func() { r.overwrite(20, own) }) },
		"keep":    func(r *testReplica) { r.restart(func() { r.removeFile(manifestFile) }) },
		"accept-loss": func(r *testReplica) {
			r.acceptLoss(20, 40, 0)
			if must(t, r.repairFrom()); !bytes.Equal(r.cutFiles(), data) {
				t.Error("the file is not kept")
			}
		},
	} {
		t.Log(exit)
		r := filledReplica(t)
		r.restart(func() { r.overwrite(20, data) })
		r.scrub()
		if err := r.repairFrom(); !errors.Is(err, ErrNoIntactCopy) {
			t.Fatal(err)
		}
		act(r)
		r.reload()
		r.scrub()
		r.wantDamage("")
	}
}

func TestARewrittenSegmentIsNotForeign(t *testing.T) {
	rewritten := slices.Concat(otherSegment(t, 60, 10, "again"), otherSegment(t, 80, 10, "again"))
	rewrite := func(r *testReplica) {
		r.overwrite(60, rewritten[:len(rewritten)/2])
		r.overwrite(80, rewritten[len(rewritten)/2:])
	}
	for by, act := range map[string]func(*testReplica){
		"Kafka": func(r *testReplica) {
			r.restart(func() {
				rewrite(r)
				must(t, vfs.WriteFile(r.fs, "/d/"+logStartFile, []byte("0\n0\n"), 0o644))
			})
		},
		"Kafka, killed before its checkpoints": func(r *testReplica) {
			downtimes["killed"](r, func() {
				rewrite(r)
				for i := range 20 {
					r.corruptBatch(otherSegment(t, int64(60+2*i), 1, "again"), func(b []byte) { b[15] = 2 })
				}
				must(t, vfs.WriteFile(r.fs, filepath.Join(part, epochFile), []byte("0\n3\n0 0\n1 50\n2 60\n"), 0o644))
			})
		},
		"a truncation": func(r *testReplica) {
			r.reload()
			must(t, r.l.TruncateTo(80))
			_, err := r.l.AppendFollower(otherSegment(t, 80, 10, "again"))
			must(t, err)
			r.kill(func() {})
		},
		"recovery": func(r *testReplica) {
			downtimes["killed"](r, func() { r.flip(80, 8*70) })
			_, err := r.l.AppendFollower(otherSegment(t, 80, 10, "again"))
			must(t, err)
			r.kill(func() {})
		},
	} {
		r := filledReplica(t)
		act(r)
		for range 2 {
			if r.scrub(); r.l.Damaged() || r.l.EndOffset() != 100 {
				t.Errorf("%s: the log ends at %d; damage: %v", by, r.l.EndOffset(), r.l.Damage())
			}
			r.reload()
		}
	}
}

// The repaired segment begins with another batch than the manifest's.
func TestAnInterruptedRepairLeavesNoForeignSegment(t *testing.T) {
	r := filledReplica(t)
	r.restart(func() { r.flip(20, 8*70) })
	must(t, r.m.Close())
	var crashes []*vfs.Mem
	r = r.reopenedOn(r.fs, killedAtEachStep(r.fs, &crashes))
	r.scrub()
	r.acceptLoss(20, 22, 0)
	must(t, r.repairFrom())
	for _, disk := range crashes {
		after := r.reopenedOn(disk, disk)
		if after.scrub(); after.l.Damaged() {
			after.wantDamage("20-21")
		}
	}
}

func TestAManifestWithoutFingerprintsGetsThem(t *testing.T) {
	r := filledReplica(t)
	r.restart(func() {
		patch(t, r.fs, filepath.Join(part, manifestFile), func(b []byte) []byte {
			m, _ := decodeManifest(b)
			return manifest{cleaned: m.cleaned, entries: m.entries, epochs: m.epochs}.encode()
		})
	})
	r.reload()
	r.scrub()
	r.wantDamage("")
	r.restart(func() { r.overwrite(20, otherSegment(t, 20, 10, "other")) })
	r.scrub()
	r.wantDamage("20-39")
}

func TestTheAcceptedLossOfTheOnlyListedSegmentIsSaved(t *testing.T) {
	r := newTestReplica(t)
	appendPlain(t, r.l, 2, 1, "lost")
	roll(t, r.l)
	appendPlain(t, r.l, 2, 1, "kept")
	r.restart(func() { r.overwrite(0, otherSegment(t, 0, 1, "other")) })
	r.scrub()
	r.acceptLoss(0, 2, 0)
	must(t, r.repairFrom())
	r.reload()
	r.wantDamage("")
}

func TestAnInterruptedCompactionKeepsTheFingerprint(t *testing.T) {
	r := tableReplica(t, 3, false)
	must(t, r.m.Close())
	var crashes []*vfs.Mem
	r = r.reopenedOn(r.fs, killedAtEachStep(r.fs, &crashes))
	r.l.SetConfig(topicConfig(t, unmerged...))
	r.l.SetHighWatermark(r.l.EndOffset())
	cleanAll(t, r.m)
	for i, disk := range crashes {
		other := disk.CrashClone(vfs.KillProcess, nil)
		after := r.reopenedOn(disk, disk)
		after.scrub()
		after.wantDamage("")
		if list(t, other, part)[offsetName(0, logSuffix+swapSuffix)] { // that file replaces the segment
			continue
		}
		must(t, vfs.WriteFile(other, segmentFile(0), batch(t, record.BatchOptions{}, 3, 1, strings.Repeat("x", 100)), 0o644))
		after = r.reopenedOn(other, other)
		if after.scrub(); !after.l.Damaged() {
			t.Errorf("crash %d has lost the fingerprint", i)
		}
	}
}

// Kafka has truncated the active segment and fetched other records, and was killed before its checkpoints.
func TestATruncationThatKeepsASegmentsFirstEpochLeavesItGenuine(t *testing.T) {
	for name, content := range map[string]func(epoch int32, value string) []byte{
		"old format": func(_ int32, value string) []byte {
			b := batch(t, record.BatchOptions{BaseOffset: 1}, 2, 1, value)
			old, err := record.ConvertDown(b, record.ConvertOptions{Magic: 1, FirstOffset: 1})
			must(t, err)
			return old
		},
		"after a marker": func(epoch int32, value string) []byte {
			marker := record.Batch(control(t, 1, 0, true, 1))
			marker.SetBaseOffset(1)
			marker.SetLeaderEpoch(0)
			return append(marker, batch(t, record.BatchOptions{BaseOffset: 2, LeaderEpoch: epoch}, 1, 1, value)...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTestReplica(t)
			_, err := r.l.AppendFollower(batch(t, record.BatchOptions{}, 1, 1, "first"))
			must(t, err)
			roll(t, r.l)
			_, err = r.l.AppendFollower(content(0, "diverged"))
			must(t, err)
			downtimes["killed"](r, func() {
				if r.overwrite(1, content(1, "fetched")); name == "after a marker" {
					must(t, vfs.WriteFile(r.fs, filepath.Join(part, epochFile), []byte("0\n2\n0 0\n1 2\n"), 0o644))
				}
			})
			if r.scrub(); r.l.EndOffset() != 3 || r.l.Damaged() {
				t.Errorf("the log ends at %d; damage: %v", r.l.EndOffset(), r.l.Damage())
			}
		})
	}
}
