package storage

import (
	"bytes"
	"errors"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
)

// sentBytes reads a slice as the server does, and releases it.
func sentBytes(t *testing.T, s Slice) []byte {
	t.Helper()
	defer s.Release()
	data := make([]byte, s.Len)
	if s.Len > 0 {
		_, err := s.ReadAt(data, 0)
		must(t, err)
	}
	return data
}

func TestAFollowersRecordIsReadOnceToVerifyAndSendIt(t *testing.T) {
	a := newAgedLog(t, 10)
	a.l.dir().recheck.Refill(a.clock.Now(), 8<<20)
	before := a.disk.read.Load()
	s, err := a.l.ReadForFollower(9, 1<<20, 10, true, OrdinarySlots)
	must(t, err)
	sent := sentBytes(t, s)
	if read := a.disk.read.Load() - before; len(sent) == 0 || read != int64(len(sent)) {
		t.Errorf("%d bytes were read to send %d", read, len(sent))
	}

	patch(t, a.disk, "/d/t-0/"+layout.OffsetName(0, layout.LogSuffix), func(data []byte) []byte {
		data[len(data)-10] ^= 1
		return data
	})
	if _, err := a.l.ReadForFollower(9, 1<<20, 10, true, OrdinarySlots); !errors.Is(err, ErrDamaged) {
		t.Errorf("the next read of the record, which is corrupt by now, returned %v", err)
	}
}

func TestOnlySmallSlicesForFollowersAreInMemory(t *testing.T) {
	a := newAgedLog(t, 10)
	a.l.dir().recheck.Refill(a.clock.Now(), 8<<20)
	large, err := a.l.ReadForFollower(0, 1<<20, 10, true, OrdinarySlots)
	must(t, err)
	defer large.Release()
	consumers, err := a.l.Read(9, 1<<20, 10, true)
	must(t, err)
	defer consumers.Release()
	if large.Bytes() != nil || consumers.Bytes() != nil {
		t.Errorf("in memory are %d bytes of a large slice and %d of a consumer's", len(large.Bytes()), len(consumers.Bytes()))
	}
}

func TestReadForFollowerReturnsTheBytesOfRead(t *testing.T) {
	r := filledReplica(t)
	var withGaps []byte
	for base := int64(100); base < 140; base += 4 {
		b := record.Batch(plain(t, 2, r.c.Now().UnixMilli(), "before a gap"))
		b.SetBaseOffset(base)
		b.SetLeaderEpoch(1)
		withGaps = append(withGaps, b...)
	}
	_, err := r.l.AppendFollower(withGaps)
	must(t, err)
	r.l.dir().recheck.Refill(r.c.Now(), 1<<40)

	inMemory := 0
	for offset := range r.l.EndOffset() + 1 {
		for _, maxBytes := range []int{0, 1, 100, 250, 1 << 20} {
			for _, upTo := range []int64{offset, 50, r.l.EndOffset()} {
				for _, minOne := range []bool{false, true} {
					want, err := r.l.Read(offset, maxBytes, upTo, minOne)
					must(t, err)
					if want.FirstIncomplete { // which is of no use to a follower
						want.Release()
						want = Slice{FirstIncomplete: true}
					}
					got, err := r.l.ReadForFollower(offset, maxBytes, upTo, minOne, OrdinarySlots)
					must(t, err)
					if got.Bytes() != nil {
						inMemory++
					}
					if !bytes.Equal(sentBytes(t, got), sentBytes(t, want)) || got.FirstIncomplete != want.FirstIncomplete {
						t.Fatalf("offset %d, %d bytes, up to %d, minOne %v: got %+v, want %+v", offset, maxBytes, upTo, minOne, got, want)
					}
				}
			}
		}
	}
	if inMemory == 0 {
		t.Error("no slice was in memory")
	}
}
