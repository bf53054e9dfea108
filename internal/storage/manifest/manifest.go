package manifest

import (
	"strings"

	"barnabas/internal/protocol/wire"
)

// FileName is the manifest's name. It is visible, so that shell globs copy it.
const FileName = "barnabas.manifest"

const (
	markerPrefix = "barnabas-owner."
	// journalPrefix must not begin with markerPrefix, or release 0.4.0 would keep the file.
	journalPrefix = "barnabas-owner-journal."
	markerSuffix  = ".deleted"
)

// MarkerName returns the name of the ownership marker for an owner id.
func MarkerName(owner string) string { return markerPrefix + owner + markerSuffix }

// JournalName returns the name of the journal for an owner id.
func JournalName(owner string) string { return journalPrefix + owner + markerSuffix }

// IsMarker reports whether a file is an ownership marker, or a journal in its place.
func IsMarker(name string) bool {
	prefixed := strings.HasPrefix(name, markerPrefix) || strings.HasPrefix(name, journalPrefix)
	return prefixed && strings.HasSuffix(name, markerSuffix)
}

// Manifest describes a partition's log.
type Manifest struct {
	Owner   string
	TopicID wire.UUID
	// Deleted is the offset below which retention or DeleteRecords has removed the records.
	Deleted int64
	// Cleaned is the cleaner's checkpoint, or -1.
	Cleaned    int64
	Compaction wire.Compaction
	// Unvalidated is set if nothing vouched for the header of the last batch when it was listed. Its
	// stored name is "unconfirmed".
	Unvalidated bool
	Epochs      []Epoch
	Segments    []Segment
	// Replacement is the segment that is about to be swapped in for those in its range, or nil.
	Replacement *Segment
}

// End returns the offset after the last listed batch, or 0.
func (m *Manifest) End() int64 {
	if len(m.Segments) == 0 {
		return 0
	}
	return m.Segments[len(m.Segments)-1].End
}

// LastDeleted returns the epoch and offset of an emptied log's last record. A manifest that lists no
// later record has it as its only epoch.
func (m *Manifest) LastDeleted() (last Epoch, ok bool) {
	if len(m.Epochs) != 1 || m.Epochs[0].Start != m.Deleted-1 || m.End() > m.Deleted {
		return last, false
	}
	return m.Epochs[0], true
}

// Epoch is the first offset of a leader epoch.
type Epoch struct {
	Epoch int32
	Start int64
}

// Segment describes a segment file, which holds the offsets [Base, End).
type Segment struct {
	Base, End int64
	State     State
	Spans     Spans
	// Aborts covers a prefix of the transaction index.
	Aborts Checksum
}

// Checksum is the CRC-32C of the first entries of an index.
type Checksum struct {
	Entries int
	CRC     uint32
}

// State is what is known to be wrong with a segment.
type State int8

// The states of a segment.
const (
	Intact State = iota
	// Damaged records are rejected until they are repaired or their loss is accepted.
	Damaged
	// Optional records may have been removed on purpose, by another broker or an operator. They
	// are repaired if a replica has them, and otherwise become a gap.
	Optional
	// Skipped segments were the oldest, and no replica had them. The log is served without them.
	Skipped
)

var stateNames = []string{"intact", "damaged", "optional", "skipped"}
