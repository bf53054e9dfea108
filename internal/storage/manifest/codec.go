package manifest

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// The file is text, with a checksum in its last line:
//
//	version: 4
//	owner: 5f0e3c9a7d41b268
//	topic_id: k0GXQSJzQhqPxGCRCRwuxg
//	deleted: 0
//	compaction: -1 0 0                   cleaner checkpoint, expired, inherited
//	unconfirmed:                         only if set
//	epoch: 3 0                           leader epoch, first offset
//	segment: 0 100 intact 2 169552957    base, end, state, aborted transactions, their CRC
//	span: 100 16384 1594768538 30521     end, bytes and, if hashed, first CRC and hash
//	replacement: 0 100 intact 0 0        like a segment, with its spans
//	crc32: 4e5f6a7b
const version = 4

// ErrCorrupt reports a manifest that fails its checksum, is malformed or has an unknown version.
var ErrCorrupt = errors.New("corrupt manifest")

// Encode returns the content of the file.
func (m *Manifest) Encode() []byte {
	b := fmt.Appendf(nil, "version: %d\nowner: %s\ntopic_id: %s\n", version, m.Owner, m.TopicID)
	b = m.appendHead(b)
	b = appendEpochs(b, m.Epochs)
	b = appendSegments(b, m.Segments)
	if m.Replacement != nil {
		b = m.Replacement.appendTo(b, "replacement")
	}
	return vfs.AppendChecksum(b)
}

// appendHead appends the lines that each change in a journal repeats.
func (m *Manifest) appendHead(b []byte) []byte {
	b = fmt.Appendf(b, "deleted: %d\ncompaction: %d %d %d\n", m.Deleted, m.Cleaned, m.Compaction.Expired, m.Compaction.Cleaned)
	if m.Unvalidated {
		b = append(b, "unconfirmed:\n"...)
	}
	return b
}

func appendEpochs(b []byte, epochs []Epoch) []byte {
	for _, e := range epochs {
		b = fmt.Appendf(b, "epoch: %d %d\n", e.Epoch, e.Start)
	}
	return b
}

func appendSegments(b []byte, segments []Segment) []byte {
	for _, s := range segments {
		b = s.appendTo(b, "segment")
	}
	return b
}

func (s *Segment) appendTo(b []byte, key string) []byte {
	b = fmt.Appendf(b, "%s: %d %d %s %d %d\n", key, s.Base, s.End, stateNames[s.State], s.Aborts.Entries, s.Aborts.CRC)
	for _, span := range s.Spans {
		if b = fmt.Appendf(b, "span: %d %d", span.End, span.Size); span.Hashed {
			b = fmt.Appendf(b, " %d %d", span.First, span.Hash)
		}
		b = append(b, '\n')
	}
	return b
}

// Decode parses the content of the file.
func Decode(data []byte) (*Manifest, error) {
	text, err := vfs.VerifyChecksum(data)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	body, ok := strings.CutPrefix(string(text), fmt.Sprintf("version: %d\n", version))
	if !ok {
		return nil, fmt.Errorf("%w: unknown version", ErrCorrupt)
	}
	m := &Manifest{}
	for text := range strings.Lines(body) {
		if l := parseLine(text); !m.decodeLine(&l) || l.invalid {
			return nil, fmt.Errorf("%w: line %.100q", ErrCorrupt, text)
		}
	}
	return m, nil
}

func (m *Manifest) decodeLine(l *line) bool {
	switch l.key {
	case "owner":
		m.Owner = l.word()
	case "topic_id":
		id, err := wire.ParseUUID(l.word())
		m.TopicID, l.invalid = id, err != nil
	case "deleted":
		m.Deleted = l.number(0)
	case "compaction":
		m.Cleaned, m.Compaction.Expired, m.Compaction.Cleaned = l.number(-1), l.number(-1), l.number(-1)
	case "unconfirmed":
		m.Unvalidated = true
	case "epoch":
		m.Epochs = append(m.Epochs, l.epoch())
	case "segment":
		s, first := l.segment(), len(m.Segments) == 0
		l.invalid = l.invalid || (!first && s.Base != m.End())
		m.Segments = append(m.Segments, s)
	case "replacement":
		m.Replacement = new(l.segment())
	case "span":
		of := m.Replacement
		if of == nil && len(m.Segments) == 0 {
			return false
		} else if of == nil {
			of = &m.Segments[len(m.Segments)-1]
		}
		of.Spans = append(of.Spans, l.span())
	default:
		return false
	}
	return len(l.words) == 0
}

// line is a key and the words that have not been read yet.
type line struct {
	key     string
	words   []string
	invalid bool
}

func parseLine(text string) line {
	key, rest, _ := strings.Cut(text, ":")
	return line{key: key, words: strings.Fields(rest)}
}

func (l *line) word() (w string) {
	if len(l.words) == 0 {
		l.invalid = true
		return ""
	}
	w, l.words = l.words[0], l.words[1:]
	return w
}

func (l *line) number(least int64) int64 {
	n, err := strconv.ParseInt(l.word(), 10, 64)
	l.invalid = l.invalid || err != nil || n < least
	return n
}

func (l *line) epoch() Epoch { return Epoch{int32(l.number(0)), l.number(0)} }

func (l *line) segment() (s Segment) {
	s.Base = l.number(0)
	s.End = l.number(s.Base)
	s.State = State(slices.Index(stateNames, l.word()))
	s.Aborts = Checksum{int(l.number(0)), uint32(l.number(0))}
	l.invalid = l.invalid || s.State < 0
	return s
}

func (l *line) span() Span {
	s := Span{End: l.number(0), Size: l.number(1)}
	if s.Hashed = len(l.words) > 0; s.Hashed {
		s.First, s.Hash = uint32(l.number(0)), uint32(l.number(0))
	}
	return s
}
