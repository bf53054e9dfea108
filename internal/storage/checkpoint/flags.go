package checkpoint

import (
	"bytes"
	"slices"

	"barnabas/internal/protocol/wire"
)

// Flags, in the high watermark checkpoint, record how the log directory makes its records durable.
// Each is an entry with a name that no topic can have, so Kafka and releases that do not know it
// drop it with their first checkpoint. The checksum omits them, as those releases expect of such a name.
type Flags uint8

// The flags.
const (
	SyncsTransactions Flags = 1 << iota // each transactional batch is durable before it counts as replicated
	SyncsAll                            // so is each batch of every log, present or future
	UsesRedo                            // and some only in the redo file
)

var flagEntries = []struct {
	flag Flags
	name wire.TopicPartition
}{
	{SyncsAll, wire.TopicPartition{Topic: "#fsync-all"}},
	{UsesRedo, wire.TopicPartition{Topic: "#redo"}},
	{SyncsTransactions, wire.TopicPartition{Topic: "#fsync-transactions"}},
}

// Flags returns what Read has found, or SetFlags has set.
func (c *OffsetFile) Flags() Flags { return c.flags }

// SetFlags chooses the flags of the next Write.
func (c *OffsetFile) SetFlags(flags Flags) {
	c.outdated = c.outdated || c.flags != flags
	c.flags = flags
}

// SaveFlags durably replaces the flags, and keeps the offsets that were read. After an error, the next
// Write makes the change.
func (c *OffsetFile) SaveFlags(flags Flags) error {
	if c.flags == flags {
		return nil
	}
	c.SetFlags(flags)
	offsets := c.last
	err := c.Write(slices.Values(offsets), true)
	if err != nil { // the old file and the new one have these offsets, and the next call must keep them
		c.last, c.synced = offsets, false
	}
	return err
}

// takeFlags removes the flags from the entries of a file.
func takeFlags(offsets map[wire.TopicPartition]int64) (flags Flags) {
	for _, e := range flagEntries {
		if _, found := offsets[e.name]; found {
			flags |= e.flag
			delete(offsets, e.name)
		}
	}
	if flags&UsesRedo != 0 {
		flags |= SyncsTransactions
	}
	return flags
}

// endsInFlag holds for every file with flags, unless damage has made the last one look like a partition.
func endsInFlag(data []byte) bool {
	data = bytes.TrimRight(data, "\n")
	return data[bytes.LastIndexByte(data, '\n')+1] == '#'
}

func (f Flags) appendEntries(entries []Entry) []Entry {
	if f&UsesRedo != 0 { // a release that does not replay the file would trust this flag
		f &^= SyncsTransactions
	}
	for _, e := range flagEntries {
		if f&e.flag != 0 {
			entries = append(entries, Entry{Partition: e.name})
		}
	}
	return entries
}
