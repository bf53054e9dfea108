package checkpoint

import (
	"hash/crc32"
	"maps"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// checksumEntry is the first entry of a checksummed file that has any other. Its offset
// is the CRC-32 of the file without it. No topic can have this name, so Kafka and older
// releases ignore the entry, and drop it when they rewrite the file. Only when Kafka
// truncates a compacted log does it keep the entry, at any position.
var checksumEntry = wire.TopicPartition{Topic: "#crc32"}

// Integrity is what Read has found out about a file.
type Integrity int8

// The states of a file.
const (
	Intact    Integrity = iota // its checksum matches, or it has no entries
	Unchecked                  // it has no checksum
	Corrupt                    // it is missing or malformed, or its checksum does not match
)

// NewChecksummedFile is NewOffsetFile for a file that is written with a checksum.
func NewChecksummedFile(fsys vfs.FS, path string) OffsetFile {
	return OffsetFile{fs: fsys, path: path, checksummed: true}
}

// SetChecksummed chooses whether Write adds a checksum, and reports whether that is a change.
func (c *OffsetFile) SetChecksummed(on bool) (changed bool) {
	changed = c.checksummed != on
	c.checksummed, c.outdated = on, c.outdated || changed
	return changed
}

// Integrity returns the result of the last Read.
func (c *OffsetFile) Integrity() Integrity { return c.integrity }

func checksum(entries []Entry) int64 { return int64(crc32.ChecksumIEEE(FormatOffsets(entries))) }

func (c *OffsetFile) format(entries []Entry) []byte {
	if c.checksummed && len(entries) > 0 {
		entries = append([]Entry{{checksumEntry, checksum(entries)}}, entries...)
	}
	return FormatOffsets(c.flags.appendEntries(entries))
}

// verify removes the checksum from the entries of a file and compares it with the others.
// A checksum that another program has moved down is stale.
func verify(data []byte, offsets map[wire.TopicPartition]int64) Integrity {
	stored, ok := offsets[checksumEntry]
	n := len(offsets)
	maps.DeleteFunc(offsets, func(tp wire.TopicPartition, _ int64) bool { return strings.HasPrefix(tp.Topic, "#") })
	switch {
	case !ok && len(offsets) < n: // no topic has such a name
		return Corrupt
	case ok && stored != checksum(SortedEntries(offsets)):
		if lines, _ := Lines(data); !strings.HasPrefix(lines[0], checksumEntry.Topic) {
			return Unchecked
		}
		return Corrupt
	case ok || len(offsets) == 0:
		return Intact
	}
	return Unchecked
}
