package manifest

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"strings"
)

// A journal holds the changes since the manifest was written. It is text too:
//
//	journal: 1 00000000000000000214 4e5f6a7b    version, committed length, checksum
//	deleted: 0                                  a change begins with the head's lines
//	compaction: -1 0 0
//	epochs: 1 0                                 a splice: index, entries to drop
//	epoch: 4 100                                and the entries to insert
//	segments: 7 1
//	segment: 100 200 intact 0 0
//	span: 200 16384 1594768538 30521
//	replacement: 0 100 intact 0 0               only if set, with its spans
//	end:
//
// The first line is overwritten once a change is durable. So a write that a crash has cut short lies
// beyond the committed length, and any fault below that length is corruption. The checksum is the
// CRC-32C of the manifest's file and of the changes, so it also shows a journal beside another manifest.
const (
	journalHeader     = "journal: 1 %020d %08x\n"
	journalHeaderSize = len("journal: 1 ") + 20 + len(" 01234567\n")
)

// Commit is the part of a journal that counts.
type Commit struct {
	Length int64
	CRC    uint32
}

// FirstCommit returns the commit of an empty journal beside the content of a manifest's file.
func FirstCommit(file []byte) Commit {
	return Commit{Length: int64(journalHeaderSize), CRC: crc32.Checksum(file, castagnoli)}
}

// After returns the commit that also covers encoded changes.
func (c Commit) After(changes []byte) Commit {
	return Commit{Length: c.Length + int64(len(changes)), CRC: crc32.Update(c.CRC, castagnoli, changes)}
}

// Header returns the first line of the journal, whose length never changes.
func (c Commit) Header() []byte { return fmt.Appendf(nil, journalHeader, c.Length, c.CRC) }

// Encode returns the lines of the change.
func (c *Change) Encode() []byte {
	b := c.Head.appendHead(nil)
	for _, splice := range c.Epochs {
		b = fmt.Appendf(b, "epochs: %d %d\n", splice.At, splice.Drop)
		b = appendEpochs(b, splice.Insert)
	}
	for _, splice := range c.Segments {
		b = fmt.Appendf(b, "segments: %d %d\n", splice.At, splice.Drop)
		b = appendSegments(b, splice.Insert)
	}
	if c.Head.Replacement != nil {
		b = c.Head.Replacement.appendTo(b, "replacement")
	}
	return append(b, "end:\n"...)
}

// Replay applies a journal to the manifest whose FirstCommit is given, and returns the journal's
// commit. After ErrCorrupt, m is unusable.
func (m *Manifest) Replay(first Commit, journal []byte) (Commit, error) {
	var claimed Commit
	header := journal[:min(len(journal), journalHeaderSize)]
	_, err := fmt.Sscanf(string(header), "journal: 1 %d %x\n", &claimed.Length, &claimed.CRC)
	if err != nil || claimed.Length < first.Length || claimed.Length > int64(len(journal)) {
		return Commit{}, fmt.Errorf("%w: its journal is truncated, malformed or of an unknown version", ErrCorrupt)
	}

	changes := journal[first.Length:claimed.Length]
	if !bytes.Equal(first.After(changes).Header(), header) {
		return Commit{}, fmt.Errorf("%w: its journal fails its checksum", ErrCorrupt)
	}

	var change Change
	for text := range strings.Lines(string(changes)) {
		l := parseLine(text)
		valid := false
		if l.key == "end" {
			valid = m.Apply(change)
			change = Change{}
		} else {
			valid = change.decodeLine(&l)
		}
		if !valid || l.invalid {
			return Commit{}, fmt.Errorf("%w: line %.100q of its journal", ErrCorrupt, text)
		}
	}

	for i := 1; i < len(m.Segments); i++ {
		if m.Segments[i].Base != m.Segments[i-1].End {
			return Commit{}, fmt.Errorf("%w: its journal leaves a gap at offset %d", ErrCorrupt, m.Segments[i].Base)
		}
	}
	return claimed, nil
}

func (c *Change) decodeLine(l *line) bool {
	epochs, segments := len(c.Epochs), len(c.Segments)
	switch {
	case l.key == "epochs":
		c.Epochs = append(c.Epochs, Splice[Epoch]{At: int(l.number(0)), Drop: int(l.number(0))})
	case l.key == "segments":
		c.Segments = append(c.Segments, Splice[Segment]{At: int(l.number(0)), Drop: int(l.number(0))})
	case l.key == "epoch" && epochs > 0:
		splice := &c.Epochs[epochs-1]
		splice.Insert = append(splice.Insert, l.epoch())
	case l.key == "segment" && segments > 0:
		splice := &c.Segments[segments-1]
		splice.Insert = append(splice.Insert, l.segment())
	case l.key == "span" && c.Head.Replacement == nil && segments > 0 && len(c.Segments[segments-1].Insert) > 0:
		inserted := c.Segments[segments-1].Insert
		last := &inserted[len(inserted)-1]
		last.Spans = append(last.Spans, l.span())
	case l.key == "epoch", l.key == "segment":
		return false
	default:
		return c.Head.decodeLine(l)
	}
	return len(l.words) == 0
}
