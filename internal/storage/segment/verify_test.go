package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/manifest"
)

// Positions in a batch header.
const (
	lengthAt = 8
	epochAt  = 12
)

func buildBatch(t *testing.T, offset int64, value []byte) []byte {
	t.Helper()
	b := record.NewBuilder(record.BatchOptions{BaseOffset: offset, LeaderEpoch: 5})
	b.Append(1, nil, value)
	b.Append(1, nil, []byte("second"))
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return batch
}

// sixBatches returns the offsets [100, 112) in batches of two, and two spans of three batches.
func sixBatches(t *testing.T, value []byte) ([][]byte, manifest.Spans) {
	var batches [][]byte
	spans := make(manifest.Spans, 2)
	for i := range int64(6) {
		b := buildBatch(t, 100+2*i, value)
		batches = append(batches, b)
		spans[i/3].Add(b, int64(len(b)))
	}
	return batches, spans
}

func verifierOf(batches [][]byte) *Verifier {
	file := slices.Concat(batches...)
	return &Verifier{File: bytes.NewReader(file), Size: int64(len(file)), Base: 100, End: 112}
}

func offsetsOf(extents []Extent) string {
	var ranges []string
	for _, e := range extents {
		ranges = append(ranges, fmt.Sprintf("%d-%d", e.First, e.End))
	}
	return strings.Join(ranges, " ")
}

func setOffset(batch []byte, offset uint64) { binary.BigEndian.PutUint64(batch, offset) }
func setEpoch(batch []byte, epoch uint32)   { binary.BigEndian.PutUint32(batch[epochAt:], epoch) }
func flipLastByte(batch []byte)             { batch[len(batch)-1] ^= 1 }

func TestEachDamageLeavesItsHole(t *testing.T) {
	foreign, _ := sixBatches(t, []byte("other"))
	for _, test := range []struct {
		name   string
		damage func(b [][]byte)
		// The offsets of the holes, with and without the manifest's hashes.
		hashed, unhashed string
	}{
		{"none", func([][]byte) {}, "", ""},
		{"a record", func(b [][]byte) { flipLastByte(b[1]) }, "102-104", "102-104"},
		{"the last record", func(b [][]byte) { flipLastByte(b[5]) }, "110-112", "110-112"},
		{"a length", func(b [][]byte) { b[1][lengthAt+3] += 7 }, "102-104", "102-104"},
		{"zeros", func(b [][]byte) { clear(b[4]) }, "108-110", "108-110"},
		{"a lowered offset", func(b [][]byte) { setOffset(b[1], 101) }, "102-104", "102-104"},
		{"a raised offset", func(b [][]byte) { setOffset(b[1], 105) }, "102-104", "102-104"},
		{"an offset outside the segment", func(b [][]byte) { setOffset(b[1], 1<<40) }, "102-104", "102-104"},
		{"an epoch between neighbors", func(b [][]byte) { setEpoch(b[1], 2) }, "100-106", "102-104"},
		{"the last epoch", func(b [][]byte) { setEpoch(b[5], 9) }, "106-112", ""},
		{"a missing end", func(b [][]byte) { b[5] = nil }, "110-112", "110-112"},
		{"a torn end", func(b [][]byte) { b[5] = b[5][:30] }, "110-112", "110-112"},
		{"a missing inner batch", func(b [][]byte) { b[4] = nil }, "106-112", ""},
		{"an empty file", func(b [][]byte) { clear(b) }, "100-112", "100-112"},
		{"surplus bytes", func(b [][]byte) { b[5] = append(b[5], "more"...) }, "112-112", "112-112"},
		{"another partition's file", func(b [][]byte) { copy(b, foreign) }, "100-112", ""},
		{"another partition's shorter file", func(b [][]byte) {
			clear(b)
			copy(b, foreign[:2])
		}, "100-112", "104-112"},
		{"a batch with the offsets of a corrupt one", func(b [][]byte) {
			flipLastByte(b[1])
			setOffset(b[2], 102)
		}, "100-106", "102-102"},
	} {
		t.Run(test.name, func(t *testing.T) {
			batches, spans := sixBatches(t, []byte("value"))
			test.damage(batches)
			holes, err := verifierOf(batches).Whole(spans)
			if got := offsetsOf(holes); err != nil || got != test.hashed {
				t.Errorf("with hashes: holes %q, want %q: %v", got, test.hashed, err)
			}
			holes, err = verifierOf(batches).Whole(manifest.Spans{{End: 112, Size: spans.Size()}})
			if got := offsetsOf(holes); err != nil || got != test.unhashed {
				t.Errorf("without hashes: holes %q, want %q: %v", got, test.unhashed, err)
			}
		})
	}
}

func TestNoChangedByteCountsAsIntact(t *testing.T) {
	batches, spans := sixBatches(t, []byte("value"))
	file := slices.Concat(batches...)
	for pos := range int64(len(file)) {
		file[pos] ^= 1
		holes, err := verifierOf([][]byte{file}).Whole(spans)
		file[pos] ^= 1
		inHole := slices.ContainsFunc(holes, func(h Extent) bool { return h.Pos <= pos && pos < h.Limit })
		if err != nil || !inHole {
			t.Errorf("byte %d is in none of %v: %v", pos, holes, err)
		}
	}
}

func wantIntact(t *testing.T, batches [][]byte, want string) {
	t.Helper()
	v := verifierOf(batches)
	err := v.Run(0, v.Size)
	if got := offsetsOf(v.Intact); err != nil || got != want {
		t.Errorf("intact are %q, want %q: %v", got, want, err)
	}
}

func TestABatchInsideAValueIsNotTakenForTheNextOne(t *testing.T) {
	batches, _ := sixBatches(t, buildBatch(t, 102, nil))
	clear(batches[1][:record.BatchHeaderSize])
	wantIntact(t, batches, "100-102 104-112")
}

func TestBatchesThatOverlapAfterAGapAreBothGivenUp(t *testing.T) {
	var batches [][]byte
	for _, offset := range []int64{100, 105, 106, 110} {
		batches = append(batches, buildBatch(t, offset, nil))
	}
	wantIntact(t, batches, "100-102 110-112")
}

func TestARangeIsCheckedAgainstTheNextHeaderOnly(t *testing.T) {
	batches, _ := sixBatches(t, []byte("value"))
	size := int64(len(batches[0]))
	flipLastByte(batches[2])
	v := verifierOf(batches)
	v.Keep = true
	if err := v.Run(size, 2*size); err != nil || v.Doubt || !v.Covers(size, 2*size) {
		t.Errorf("before a corrupt record: intact %v, doubt %v: %v", v.Intact, v.Doubt, err)
	}
	if !bytes.Equal(v.Kept, batches[1]) {
		t.Errorf("kept bytes = %x, want the second batch, %x", v.Kept, batches[1])
	}

	setOffset(batches[1], 103)
	v = verifierOf(batches)
	if err := v.Run(size, 2*size); err != nil || !v.Doubt || v.Covers(size, 2*size) {
		t.Errorf("with a raised offset: intact %v, doubt %v: %v", v.Intact, v.Doubt, err)
	}
}

type unreadableFile struct{}

func (unreadableFile) ReadAt([]byte, int64) (int, error) {
	return 0, &fs.PathError{Op: "read", Err: syscall.EIO}
}

func TestAReadErrorIsNoDamage(t *testing.T) {
	batches, spans := sixBatches(t, nil)
	v := verifierOf(batches)
	v.File = unreadableFile{}
	if holes, err := v.Whole(spans); !errors.Is(err, syscall.EIO) || len(holes) > 0 {
		t.Errorf("holes = %v, error = %v; want none and EIO", holes, err)
	}
}
