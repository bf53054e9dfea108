package manifest

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"barnabas/internal/sys/vfs"
)

// The files of format version 3 that the manifest replaces.
const (
	LegacySegments  = ".barnabas_segments"
	LegacyChecksums = ".barnabas_checksums"
)

// IsLegacy reports whether a file is one of those. An import removes them: after a rollback,
// release 0.3.0 would take them for current.
func IsLegacy(name string) bool {
	return strings.HasPrefix(name, LegacySegments) || name == LegacyChecksums || name == ".barnabas_offsets"
}

// FromLegacy converts the content of LegacySegments and LegacyChecksums for an import. It returns
// earlier, the manifest from before a rollback or nil, unless they list a segment. Then it adds
// only the damage that earlier knows.
func FromLegacy(segments, checksums []byte, earlier *Manifest) *Manifest {
	n := max(len(segments)-len("crc: 01234567\n"), 0)
	if !bytes.Equal(segments[n:], fmt.Appendf(nil, "crc: %08x\n", crc32.Checksum(segments[:n], castagnoli))) {
		return earlier
	}
	checksums, _ = vfs.VerifyChecksum(checksums) // nothing, if it is corrupt

	m := &Manifest{}
	for text := range strings.Lines(string(segments[:n])) {
		switch l := parseLine(text); l.key {
		case "cleaned":
			m.Cleaned = l.number(-1)
		case "epoch":
			m.Epochs = append(m.Epochs, Epoch{int32(l.number(0)), l.number(0)})
		case text: // base offset, end offset and size
			l.words = strings.Fields(text)
			s := Segment{Base: l.number(0), End: l.number(0)}
			s.Spans = Spans{}.Resize(l.number(0), s.End)
			if bytes.Contains(checksums, fmt.Appendf(nil, "damaged: %d\n", s.Base)) {
				s.State = Damaged
			}
			m.Segments = append(m.Segments, s)
		}
	}

	if earlier != nil {
		for _, s := range earlier.Segments {
			overlaps := func(listed Segment) bool { return listed.Base < s.End && s.Base < listed.End }
			if s.State == Damaged && !slices.ContainsFunc(m.Segments, overlaps) {
				m.Segments = append(m.Segments, s)
			}
		}
		slices.SortFunc(m.Segments, func(a, b Segment) int { return cmp.Compare(a.Base, b.Base) })
	}
	return m
}
