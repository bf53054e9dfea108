package storage

import (
	"bytes"
	"path/filepath"
	"testing"

	"barnabas/internal/storage/layout"
)

// With a wrong start for epoch 1, a leader would accept a follower that has other records
// before it, and then copy them.
//
//race:off tries corruption at many places
func TestFlippedEpochCheckpointKeepsTheEpochsOfAMissingSegment(t *testing.T) {
	const content = "0\n2\n0 0\n1 50\n"
	for bit := range 8 * len(content) {
		r := filledReplica(t)
		r.restart(func() {
			remove(t, r.fs, segmentFile(40))
			patch(t, r.fs, filepath.Join(part, layout.EpochFile), func(b []byte) []byte {
				if string(b) != content {
					t.Fatalf("epoch checkpoint = %q, want %q", b, content)
				}
				b[bit/8] ^= 1 << (bit % 8)
				return b
			})
		})
		for range 2 {
			if got := r.l.EndOffsetForEpoch(0); got != (EpochEnd{Epoch: 0, EndOffset: 50}) || r.l.EpochForOffset(50) != 1 {
				t.Errorf("bit %d: the epochs are %s", bit, entriesOf(&r.l.epochs))
				break
			}
			r.restart(func() {})
		}
	}
}

// The records after a corrupt batch may be the last intact copy.
func TestCorruptRecoveryPointTruncatesNoDurableRecords(t *testing.T) {
	peer := filledReplica(t)
	for name, edit := range map[string]func([]byte) []byte{
		"malformed": func(b []byte) []byte { return append([]byte("x"), b...) },
		"lowered":   func(b []byte) []byte { return bytes.Replace(b, []byte(" 100\n"), []byte(" 000\n"), 1) },
	} {
		for place, at := range map[string]struct {
			base   int64
			killed bool
			damage string
		}{
			"inactive segment":               {20, false, "20-21"},
			"inactive segment after a crash": {20, true, "20-21"},
			"active segment":                 {80, false, "80-81"},
		} {
			t.Run(name+"/"+place, func(t *testing.T) {
				r := filledReplica(t)
				r.restart(func() {})
				r.restart(func() {
					if at.killed {
						remove(t, r.fs, filepath.Join(filepath.Dir(part), layout.CleanFile))
					}
					r.flip(at.base, 8*70)
					patch(t, r.fs, filepath.Join(filepath.Dir(part), layout.RecoveryPointFile), edit)
				})
				must(t, r.l.ready())
				if end := r.l.EndOffset(); end != 100 {
					t.Fatalf("the log ends at %d", end)
				}
				r.scrub()
				r.wantDamage(at.damage)
				must(t, r.repairFrom(peer))
				if !bytes.Equal(r.bytes(), peer.bytes()) {
					t.Error("the repaired log differs from the peer's, want the same bytes")
				}
			})
		}
	}
}
