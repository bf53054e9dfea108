package redo

import (
	"encoding/binary"
	"slices"

	"barnabas/internal/protocol/wire"
)

// Entry says where in a segment its bytes belong.
type Entry struct {
	Partition wire.TopicPartition
	TopicID   wire.UUID
	Marker    MarkerID
	Base      int64 // of the segment
	Position  int64
}

// entryOverhead is the size of an entry without its topic's name and its bytes.
const entryOverhead = 2 + 4 + 16 + 8 + 8 + 8 + 4

// Size returns how much of a write an entry with so many bytes takes.
func (e *Entry) Size(bytes int) int { return entryOverhead + len(e.Partition.Topic) + bytes }

// Append adds the entry to those of a write. The caller fills in the last bytes of the result.
func (e *Entry) Append(entries []byte, bytes int) []byte {
	entries = slices.Grow(entries, e.Size(bytes))
	entries = binary.BigEndian.AppendUint16(entries, uint16(len(e.Partition.Topic)))
	entries = append(entries, e.Partition.Topic...)
	entries = binary.BigEndian.AppendUint32(entries, uint32(e.Partition.Partition))
	entries = append(entries, e.TopicID[:]...)
	entries = binary.BigEndian.AppendUint64(entries, uint64(e.Marker))
	entries = binary.BigEndian.AppendUint64(entries, uint64(e.Base))
	entries = binary.BigEndian.AppendUint64(entries, uint64(e.Position))
	entries = binary.BigEndian.AppendUint32(entries, uint32(bytes))
	return entries[:len(entries)+bytes]
}

// readEntry returns the next entry and its bytes. They are valid only if r has no error.
func readEntry(r *wire.Reader) (e Entry, data []byte) {
	e.Partition.Topic = string(r.String(false))
	e.Partition.Partition = r.Int32()
	e.TopicID = r.UUID()
	e.Marker = MarkerID(r.Int64())
	e.Base = r.Int64()
	e.Position = r.Int64()
	return e, r.Take(int(r.Int32()))
}
