package storage

import (
	"bytes"
	"path/filepath"
	"testing"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// partlyRestored has 20 batches in four segments. A backup from after the seventh, where a leader epoch
// began, was then copied over its directory: the second segment is short and unlisted.
func partlyRestored(t *testing.T, also func(*vfs.Mem)) (r, peer *testReplica) {
	batches := history(t, "00000001111111111111")
	r, peer = unsyncedReplica(t, batches[:7]), unsyncedReplica(t, batches)
	peer.l.SetHighWatermark(40)
	backup := map[string][]byte{}
	r.restart(func() {
		for name := range list(t, r.fs, part) {
			backup[name] = readFile(t, r.fs, filepath.Join(part, name))
		}
	})
	for i := 7; i < len(batches); i++ {
		if i%5 == 0 {
			roll(t, r.l)
		}
		_, err := r.l.AppendFollower(batches[i])
		must(t, err)
	}
	r.l.SetHighWatermark(40)
	r.restart(func() {
		for name, data := range backup {
			must(t, vfs.WriteFile(r.fs, filepath.Join(part, name), data, 0o644))
		}
		also(r.fs)
	})
	return r, peer
}

func TestABackupThatWasCopiedOverALogLeavesDamageAndNoGap(t *testing.T) {
	r, peer := partlyRestored(t, func(*vfs.Mem) {})
	r.wantRepair("14-19", peer)
}

func TestAnOldManifestDoesNotKnowTheEpochsOfAllOfAMissingSegment(t *testing.T) {
	r, peer := partlyRestored(t, func(mem *vfs.Mem) { remove(t, mem, segmentFile(10)) })
	r.reload()
	r.wantRepair("10-19", peer)
}

func TestABackupThatWasCopiedOverALogLeavesNoGapAfterAPowerLoss(t *testing.T) {
	for _, recoveryPoint := range []string{"14", "40"} { // the backup's, or the broker's own
		t.Run(recoveryPoint, func(t *testing.T) {
			r, peer := partlyRestored(t, func(mem *vfs.Mem) {
				remove(t, mem, "/d/"+layout.CleanFile)
				remove(t, mem, "/d/"+layout.BootFile)
				must(t, vfs.WriteFile(mem, "/d/"+layout.RecoveryPointFile, []byte("0\n1\nt 0 "+recoveryPoint+"\n"), 0o644))
			})
			r.wantRepair("14-19", peer)
		})
	}
}

func TestACorruptStartCheckpointHidesNoForeignSegment(t *testing.T) {
	r := filledReplica(t)
	r.restart(func() {
		r.overwrite(20, otherSegment(t, 20, 10, "other"))
		patch(t, r.fs, "/d/"+layout.LogStartFile, func(b []byte) []byte { b[len(b)-2] ^= 1; return b })
	})
	r.scrub()
	r.wantRepair("20-39", filledReplica(t))
}

// Another partition's segment is added under its own name, within an inactive or the active segment.
func TestASegmentThatOverlapsAKnownOneIsSetAside(t *testing.T) {
	for _, base := range []int64{21, 22, 38, 82, 90} {
		for _, killed := range []bool{false, true} {
			if killed && base > 80 {
				continue // nothing shows where the active segment ended
			}
			r, other := filledReplica(t), otherSegment(t, base, 10, "other")
			want, add := contents(t, r.l), func() { r.overwrite(base, other) }
			if r.reload(); killed {
				r.kill(add)
			} else {
				r.restart(add)
			}
			r.scrub()
			r.reload()
			if r.wantDamage(""); contents(t, r.l) != want || !bytes.Equal(r.cutFiles(), other) {
				t.Errorf("segment %d, killed %v: the log has %s", base, killed, contents(t, r.l))
			}
		}
	}
}
