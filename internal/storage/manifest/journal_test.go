package manifest

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
)

// randomManifest shares most entries with its other results.
func randomManifest(rng *rand.Rand) *Manifest {
	m := &Manifest{Owner: "owner", Deleted: rng.Int64N(3), Cleaned: rng.Int64N(3) - 1, Unvalidated: rng.IntN(2) == 0}
	for base, last := 10*rng.Int64N(4), 10*rng.Int64N(12); base < last; base = m.End() {
		end := base + 10 + 10*(rng.Int64N(5)/4)
		spans := Spans{{End: end, Size: 100 + rng.Int64N(6)/5, Hashed: true, First: 1, Hash: 2}}
		m.Segments = append(m.Segments, Segment{Base: base, End: end, Spans: spans})
		if rng.IntN(4) > 0 {
			m.Epochs = append(m.Epochs, Epoch{Epoch: int32(base), Start: base})
		}
	}
	if len(m.Segments) > 0 && rng.IntN(2) == 0 {
		m.Replacement = &Segment{Base: m.Segments[0].Base, End: m.End(), Spans: Spans{{End: m.End(), Size: 7}}}
	}
	return m
}

// journalOf returns the file of the first manifest, and the journal that leads through the others.
func journalOf(t *testing.T, versions ...*Manifest) (file, journal []byte) {
	file = versions[0].Encode()
	saved, err := Decode(file)
	if err != nil {
		t.Fatal(err)
	}
	var changes []byte
	for _, next := range versions[1:] {
		change := saved.ChangeTo(next, slices.Values(next.Segments))
		changes = append(changes, change.Encode()...)
		if !saved.Apply(change) || !bytes.Equal(saved.Encode(), next.Encode()) {
			t.Fatalf("the change\n%s\nhas led to\n%s\nand not to\n%s", change.Encode(), saved.Encode(), next.Encode())
		}
	}
	return file, append(FirstCommit(file).After(changes).Header(), changes...)
}

func replay(file, journal []byte) (*Manifest, error) {
	m, err := Decode(file)
	if err == nil {
		_, err = m.Replay(FirstCommit(file), journal)
	}
	return m, err
}

func TestAJournalLeadsToTheLastManifest(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		last := randomManifest(rng)
		file, journal := journalOf(t, randomManifest(rng), randomManifest(rng), randomManifest(rng), last)
		m, err := replay(file, append(journal, "deleted: 9\nan uncommitted cha"...))
		if err != nil || !bytes.Equal(m.Encode(), last.Encode()) {
			t.Fatalf("%v: the journal\n%s\ndoes not lead to\n%s", err, journal, last.Encode())
		}
	}
}

//race:off tries corruption at many places
func TestNoFaultInAJournalPassesForAnEarlierManifest(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	file, journal := journalOf(t, randomManifest(rng), randomManifest(rng), randomManifest(rng))
	for i := range journal {
		if _, err := replay(file, journal[:i]); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("truncated to %d bytes: %v", i, err)
		}
		for bit := range 8 {
			flipped := bytes.Clone(journal)
			flipped[i] ^= 1 << bit
			if _, err := replay(file, flipped); !errors.Is(err, ErrCorrupt) {
				t.Fatalf("bit %d of byte %d: %v", bit, i, err)
			}
		}
	}
	if _, err := replay(randomManifest(rng).Encode(), journal); !errors.Is(err, ErrCorrupt) {
		t.Errorf("beside another manifest: %v", err)
	}
}
