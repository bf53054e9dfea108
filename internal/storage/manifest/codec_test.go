package manifest

import (
	"errors"
	"fmt"
	"hash/crc32"
	"reflect"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

func sample() *Manifest {
	m := listed()
	m.TopicID, m.Deleted, m.Compaction, m.Unvalidated = wire.UUID{1, 2, 3}, 12, wire.Compaction{Expired: 15, Cleaned: 20}, true
	m.Epochs = []Epoch{{0, 12}, {3, 25}}
	m.Segments[1].State, m.Segments[1].Aborts = Damaged, Checksum{2, 0xfffffffe}
	m.Segments[2].Spans = Spans{{End: 35, Size: 5}, {End: 40, Size: 5, Hashed: true, First: 7, Hash: 0xffffffff}}
	m.Replacement = new(segment(10, 30))
	return m
}

const sampleText = `version: 4
owner: id
topic_id: AQIDAAAAAAAAAAAAAAAAAA
deleted: 12
compaction: -1 15 20
unconfirmed:
epoch: 0 12
epoch: 3 25
segment: 10 20 intact 0 0
span: 20 10 0 0
segment: 20 30 damaged 2 4294967294
span: 30 10 0 0
segment: 30 40 intact 0 0
span: 35 5
span: 40 5 7 4294967295
replacement: 10 30 intact 0 0
span: 30 20 0 0
`

func TestFormat(t *testing.T) {
	data := vfs.AppendChecksum([]byte(sampleText))
	if got := sample().Encode(); string(got) != string(data) {
		t.Errorf("encoded as\n%s", got)
	}
	if m, err := Decode(data); err != nil || !reflect.DeepEqual(m, sample()) {
		t.Errorf("decoded as %+v, %v", m, err)
	}
}

func TestEveryFlippedBitAndTruncationIsRejected(t *testing.T) {
	for bit := range 8 * len(sample().Encode()) {
		data := sample().Encode()
		_, truncated := Decode(data[:bit/8])
		data[bit/8] ^= 1 << (bit % 8)
		if _, flipped := Decode(data); !errors.Is(flipped, ErrCorrupt) || !errors.Is(truncated, ErrCorrupt) {
			t.Fatalf("bit %d: errors when flipped and truncated = %v and %v, want ErrCorrupt for both", bit, flipped, truncated)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(sampleText))
	f.Fuzz(func(t *testing.T, text []byte) {
		if m, err := Decode(vfs.AppendChecksum(text)); err == nil {
			NewPlan(m, directory("10 20:5 35"))
		}
	})
}

func TestTheSegmentListOfFormatVersion3KeepsItsDamage(t *testing.T) {
	list := []byte("version: 0\ncleaned: 7\n0 100 16384\n100 200 1\nepoch: 3 0\nguess: 20 40 false\nfirst: 0 15f0e3c9a 15f0e3c9a\n")
	list = fmt.Appendf(list, "crc: %08x\n", crc32.Checksum(list, castagnoli))
	earlier := &Manifest{Segments: []Segment{{Base: 100, End: 200, State: Damaged}, {Base: 200, End: 300, State: Damaged}}}
	want := &Manifest{Cleaned: 7, Epochs: []Epoch{{3, 0}}, Segments: []Segment{
		{Base: 0, End: 100, Spans: Spans{{End: 100, Size: 16384}}},
		{Base: 100, End: 200, State: Damaged, Spans: Spans{{End: 200, Size: 1}}},
		earlier.Segments[1],
	}}
	if got := FromLegacy(list, vfs.AppendChecksum([]byte("-1 3 8c9d0e1f\ndamaged: 100\n")), earlier); !reflect.DeepEqual(got, want) {
		t.Errorf("converted manifest = %+v, want %+v", got, want)
	}
	if got := FromLegacy(list[1:], nil, earlier); got != earlier {
		t.Errorf("a corrupt list gives %+v", got)
	}
}
