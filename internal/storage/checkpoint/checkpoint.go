// Package checkpoint reads and writes Kafka's text checkpoint files (CheckpointFile,
// OffsetCheckpointFile and LeaderEpochCheckpointFile):
//
//	0                       the version
//	2                       the number of entries
//	topic 0 42              topic, partition, offset
//	topic 1 17
//
// The entries of leader-epoch-checkpoint are "epoch startOffset". The format has no
// checksum; see checksumEntry for how one is added. The package takes no locks.
package checkpoint

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// Version is the first line of every checkpoint file.
const Version = "0"

// maxSize bounds the memory for reading a file.
const maxSize = 64 << 20

// ErrMalformed is wrapped by all parse errors.
var ErrMalformed = errors.New("malformed checkpoint file")

// Lines validates the header of a checkpoint file and returns its entries.
// Kafka creates the files empty, which means no entries.
func Lines(data []byte) ([]string, error) {
	if len(data) == 0 {
		return nil, nil
	}
	lines := strings.Split(strings.TrimRight(string(data), "\n"), "\n")
	if len(lines) < 2 {
		return nil, fmt.Errorf("%w: %d lines", ErrMalformed, len(lines))
	}
	if strings.TrimSpace(lines[0]) != Version {
		return nil, fmt.Errorf("%w: unknown version %.20q", ErrMalformed, lines[0])
	}
	n, err := strconv.Atoi(strings.TrimSpace(lines[1]))
	if err != nil || n != len(lines)-2 {
		return nil, fmt.Errorf("%w: %d entries, expected %.20q", ErrMalformed, len(lines)-2, lines[1])
	}
	return lines[2:], nil
}

// ParseOffsets decodes an offset checkpoint.
func ParseOffsets(data []byte) (map[wire.TopicPartition]int64, error) {
	lines, err := Lines(data)
	if err != nil {
		return nil, err
	}
	offsets := make(map[wire.TopicPartition]int64, len(lines))
	for _, line := range lines {
		f := strings.Fields(line)
		if len(f) != 3 {
			return nil, fmt.Errorf("%w: line %.100q", ErrMalformed, line)
		}
		p, perr := strconv.ParseInt(f[1], 10, 32)
		o, oerr := strconv.ParseInt(f[2], 10, 64)
		if perr != nil || oerr != nil || p < 0 || o < 0 {
			return nil, fmt.Errorf("%w: line %.100q", ErrMalformed, line)
		}
		offsets[wire.TopicPartition{Topic: f[0], Partition: int32(p)}] = o
	}
	return offsets, nil
}

// Entry is one line of an offset checkpoint.
type Entry struct {
	Partition wire.TopicPartition
	Offset    int64
}

func compareEntries(a, b Entry) int { return ComparePartitions(a.Partition, b.Partition) }

// SortedEntries lists offsets in the order of a file.
func SortedEntries(offsets map[wire.TopicPartition]int64) []Entry {
	entries := make([]Entry, 0, len(offsets))
	for tp, offset := range offsets {
		entries = append(entries, Entry{tp, offset})
	}
	slices.SortFunc(entries, compareEntries)
	return entries
}

// FormatOffsets encodes an offset checkpoint.
func FormatOffsets(entries []Entry) []byte {
	b := fmt.Appendf(make([]byte, 0, 32*len(entries)), "%s\n%d\n", Version, len(entries))
	for _, e := range entries {
		b = append(append(b, e.Partition.Topic...), ' ')
		b = append(strconv.AppendInt(b, int64(e.Partition.Partition), 10), ' ')
		b = append(strconv.AppendInt(b, e.Offset, 10), '\n')
	}
	return b
}

// OffsetFile is one checkpoint file of a log directory. It is not safe for
// concurrent use.
type OffsetFile struct {
	fs     vfs.FS
	path   string
	last   []Entry // the file's content, sorted; nil if unknown
	synced bool    // last is durable

	checksummed bool
	outdated    bool // the checksum or a flag is missing or wrong
	integrity   Integrity
	flags       Flags
	wasRead     bool
}

// NewOffsetFile returns the checkpoint at path, without reading it.
func NewOffsetFile(fsys vfs.FS, path string) OffsetFile { return OffsetFile{fs: fsys, path: path} }

// Read returns the entries, none if the file is absent. The error for a file that cannot
// be parsed wraps ErrMalformed. A wrong checksum shows only in Integrity.
func (c *OffsetFile) Read() (map[wire.TopicPartition]int64, error) {
	c.integrity = Corrupt
	ok, err := vfs.Exists(c.fs, c.path)
	if err != nil || !ok {
		return map[wire.TopicPartition]int64{}, err
	}
	data, err := vfs.ReadFile(c.fs, c.path, maxSize)
	if err != nil {
		return nil, err
	}
	offsets, err := ParseOffsets(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.path, err)
	}
	c.wasRead = len(data) > 0
	c.flags = takeFlags(offsets)
	c.integrity = verify(data, offsets)
	if c.flags != 0 && !endsInFlag(data) {
		c.integrity = Corrupt
	}
	c.last, c.outdated = SortedEntries(offsets), c.checksummed && c.integrity != Intact
	return offsets, nil
}

// WasRead reports whether Read has found a checkpoint. A file without any bytes is none.
func (c *OffsetFile) WasRead() bool { return c.wasRead }

// Lists reports whether the file is known to have an entry for tp.
func (c *OffsetFile) Lists(tp wire.TopicPartition) bool {
	_, ok := slices.BinarySearchFunc(c.last, Entry{Partition: tp}, compareEntries)
	return ok
}

// MayContain reports whether the file has an entry for tp, or could have one after a
// power loss.
func (c *OffsetFile) MayContain(tp wire.TopicPartition) bool {
	return c.Lists(tp) || c.last != nil && !c.synced
}

// holds reports whether the file has exactly these entries in this order, and is
// synced if durable is set.
func (c *OffsetFile) holds(entries iter.Seq[Entry], durable bool) bool {
	if c.last == nil || c.outdated || durable && !c.synced {
		return false
	}
	rest := c.last
	for e := range entries {
		if len(rest) == 0 || rest[0] != e {
			return false
		}
		rest = rest[1:]
	}
	return len(rest) == 0
}

// Write replaces the file unless it holds these entries already. It is cheapest
// when they are sorted. Of several entries for a partition, the last counts.
func (c *OffsetFile) Write(entries iter.Seq[Entry], durable bool) error {
	if c.holds(entries, durable) {
		return nil
	}
	offsets := make([]Entry, 0, len(c.last)+len(c.last)/16)
	for e := range entries {
		if n := len(offsets); n == 0 || compareEntries(offsets[n-1], e) < 0 {
			offsets = append(offsets, e)
		} else if i, found := slices.BinarySearchFunc(offsets, e, compareEntries); found {
			offsets[i] = e
		} else {
			offsets = slices.Insert(offsets, i, e)
		}
	}
	if c.holds(slices.Values(offsets), durable) {
		return nil
	}
	err := vfs.WriteFileAtomic(c.fs, c.path, c.format(offsets), 0o644, durable)
	if vfs.NoSpace(err) && c.holds(slices.Values(offsets), false) {
		err = c.syncInPlace()
	}
	if err != nil {
		c.last = nil
		return err
	}
	c.last, c.synced, c.outdated = offsets, durable, false
	return nil
}

// syncInPlace makes the present file durable, which needs no disk space.
func (c *OffsetFile) syncInPlace() error {
	f, err := c.fs.OpenFile(c.path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), c.fs.SyncDir(filepath.Dir(c.path)))
}

// ComparePartitions orders partitions as a checkpoint lists them.
func ComparePartitions(a, b wire.TopicPartition) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}
