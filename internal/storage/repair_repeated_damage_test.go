package storage

import (
	"bytes"
	"errors"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
)

// damagedReplica is a filledReplica that knows offsets 26-27 to be corrupt.
func damagedReplica(t *testing.T) *testReplica {
	r := filledReplica(t)
	r.reload()
	r.flip(20, 8*(r.batchAt(20, 3)+70))
	r.scrub()
	r.wantDamage("26-27")
	return r
}

func TestTheRestOfADamagedSegmentIsVerifiedWhenRead(t *testing.T) {
	r := damagedReplica(t)
	r.l.dir().recheck.Refill(r.c.Now(), 8<<20)
	for _, offset := range []int64{20, 24, 28, 38} {
		_, err := r.Fetch(offset)
		must(t, err)
	}
	r.flip(20, 8*(r.batchAt(20, 7)+6))
	if _, err := r.Fetch(32); err != nil {
		t.Errorf("the batch before the new damage: %v", err)
	}
	if _, err := r.Fetch(34); !errors.Is(err, ErrDamaged) {
		t.Errorf("the read returned %v", err)
	}
	r.wantDamage("26-27 34-35")
}

func TestARepairFindsWhatChangedAfterTheInspection(t *testing.T) {
	peer := filledReplica(t)
	shorten := func(batches int) func(*testReplica) {
		return func(r *testReplica) {
			n := r.batchAt(20, batches)
			patch(t, r.fs, segmentFile(20), func(b []byte) []byte { return b[:n] })
		}
	}
	for name, fault := range map[string]func(*testReplica){
		"corrupt":   func(r *testReplica) { r.flip(20, 8*(r.batchAt(20, 7)+70)) },
		"shortened": shorten(8),
		"emptied":   shorten(0),
		"removed":   func(r *testReplica) { r.removeInUse(20, false, layout.LogSuffix) },
	} {
		r := damagedReplica(t)
		fault(r)
		_ = r.repairFrom(peer) // the first attempt may only inspect the segment again
		if err := r.repairFrom(peer); err != nil || !bytes.Equal(r.bytes(), peer.bytes()) {
			t.Errorf("%s: %d of %d bytes after the repair: %v", name, len(r.bytes()), len(peer.bytes()), err)
		}
	}
}

func TestEachReplicaOfACompactedLogCountsAnAcceptedLoss(t *testing.T) {
	for _, expire := range []bool{false, true} {
		a, b := tableReplica(t, 3, expire), tableReplica(t, 3, expire)
		for _, r := range []*testReplica{a, b} {
			r.removeSegments(3)
			r.l.SetHighWatermark(r.l.EndOffset())
			r.acceptLoss(3, 6, wire.OutcomeUndecided)
		}
		must(t, a.repairFrom(b))
		must(t, b.repairFrom(a))
		if first, second := a.m.DamageStats().LostOffsets, b.m.DamageStats().LostOffsets; first != 3 || second != 3 {
			t.Errorf("the replicas count %d and %d lost offsets, want 3", first, second)
		}
	}
}

// The last but one batch takes the offsets of the last, whose own are out of range. Dropping
// that batch would leave a log that looks whole.
func TestTwoFlippedOffsetsThatLeaveNoGapAreRepaired(t *testing.T) {
	peer := filledReplica(t)
	r := filledReplica(t)
	r.restart(func() {
		patch(t, r.fs, segmentFile(0), func(data []byte) []byte {
			const lowByte = 7 // of the base offset
			size := len(data) / 10
			data[8*size+lowByte] ^= 2
			data[9*size+lowByte] ^= 64
			return data
		})
	})
	r.scrub()
	r.wantDamage("0-19")
	if err := r.repairFrom(); !errors.Is(err, ErrNoIntactCopy) {
		t.Errorf("a repair without peers: %v", err)
	}
	must(t, r.repairFrom(peer))
	if !bytes.Equal(r.bytes(), peer.bytes()) {
		t.Error("the repaired log differs from the peer's, want the same bytes")
	}
}

// The CRC covers neither the offset nor the leader epoch, so two faults could hide each other.
//
//race:off tries corruption at many places
func TestAnyTwoFlippedBitsInASegmentAreRepaired(t *testing.T) {
	const offsetAt, epochAt, bodyAt = 7, 15, 65 // the first two are the fields' low bytes
	peer := filledReplica(t)
	rng := seed(t)
	for range 100 {
		r := filledReplica(t)
		base := 20 + 20*rng.Int64N(4)
		size := len(readFile(t, r.fs, segmentFile(base))) / 10
		var bits []int
		for _, batch := range rng.Perm(10)[:2] {
			at := []int{offsetAt, offsetAt, epochAt, bodyAt}[rng.IntN(4)]
			bits = append(bits, 8*(batch*size+at)+rng.IntN(7))
		}
		r.restart(func() {
			r.flip(base, bits[0])
			r.flip(base, bits[1])
		})
		r.scrub()
		_ = r.repairFrom() // without peers, it must drop nothing
		if err := r.repairFrom(peer); err != nil || !bytes.Equal(r.bytes(), peer.bytes()) {
			t.Errorf("bits %v of segment %d, in batches of %d bytes: the logs differ: %v", bits, base, size, err)
		}
	}
}
