package storage

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// Kafka's checkpoint files are text (classes CheckpointFile, OffsetCheckpointFile,
// LeaderEpochCheckpointFile):
//
//	0                       the version
//	2                       how many entries follow
//	topic 0 42              topic, partition, offset
//	topic 1 17
//
// and leader-epoch-checkpoint has "epoch startOffset" for its entries.
const checkpointVersion = "0"

var errCheckpoint = errors.New("malformed checkpoint file")

// checkpointLines validates the header of a checkpoint file and returns its entries.
// Kafka creates the files empty, which means no entries.
func checkpointLines(data []byte) ([]string, error) {
	if len(data) == 0 {
		return nil, nil
	}
	lines := strings.Split(strings.TrimRight(string(data), "\n"), "\n")
	if len(lines) < 2 {
		return nil, fmt.Errorf("%w: %d lines", errCheckpoint, len(lines))
	}
	if strings.TrimSpace(lines[0]) != checkpointVersion {
		return nil, fmt.Errorf("%w: unknown version %.20q", errCheckpoint, lines[0])
	}
	n, err := strconv.Atoi(strings.TrimSpace(lines[1]))
	if err != nil || n != len(lines)-2 {
		return nil, fmt.Errorf("%w: %d entries, expected %.20q", errCheckpoint, len(lines)-2, lines[1])
	}
	return lines[2:], nil
}

func parseOffsets(data []byte) (map[wire.TopicPartition]int64, error) {
	lines, err := checkpointLines(data)
	if err != nil {
		return nil, err
	}
	offsets := make(map[wire.TopicPartition]int64, len(lines))
	for _, line := range lines {
		f := strings.Fields(line)
		if len(f) != 3 {
			return nil, fmt.Errorf("%w: line %.100q", errCheckpoint, line)
		}
		p, perr := strconv.ParseInt(f[1], 10, 32)
		o, oerr := strconv.ParseInt(f[2], 10, 64)
		if perr != nil || oerr != nil || p < 0 || o < 0 {
			return nil, fmt.Errorf("%w: line %.100q", errCheckpoint, line)
		}
		offsets[wire.TopicPartition{Topic: f[0], Partition: int32(p)}] = o
	}
	return offsets, nil
}

// checkpointEntry is one line of an offset checkpoint.
type checkpointEntry struct {
	tp     wire.TopicPartition
	offset int64
}

func compareEntries(a, b checkpointEntry) int { return comparePartitions(a.tp, b.tp) }

func sortedEntries(offsets map[wire.TopicPartition]int64) []checkpointEntry {
	entries := make([]checkpointEntry, 0, len(offsets))
	for tp, offset := range offsets {
		entries = append(entries, checkpointEntry{tp, offset})
	}
	slices.SortFunc(entries, compareEntries)
	return entries
}

func formatOffsets(entries []checkpointEntry) []byte {
	b := fmt.Appendf(make([]byte, 0, 32*len(entries)), "%s\n%d\n", checkpointVersion, len(entries))
	for _, e := range entries {
		b = append(append(b, e.tp.Topic...), ' ')
		b = append(strconv.AppendInt(b, int64(e.tp.Partition), 10), ' ')
		b = append(strconv.AppendInt(b, e.offset, 10), '\n')
	}
	return b
}

// offsetCheckpoint is one checkpoint file of a log directory. It belongs to one
// goroutine at a time (logDir.checkpoints).
type offsetCheckpoint struct {
	fs     vfs.FS
	path   string
	last   []checkpointEntry // the file's content, sorted; nil if unknown
	synced bool              // last is durable
}

// read returns the entries, none if the file is absent. The error for a corrupt file
// wraps errCheckpoint.
func (c *offsetCheckpoint) read() (map[wire.TopicPartition]int64, error) {
	ok, err := vfs.Exists(c.fs, c.path)
	if err != nil || !ok {
		return map[wire.TopicPartition]int64{}, err
	}
	data, err := vfs.ReadFile(c.fs, c.path, maxSmallFile)
	if err != nil {
		return nil, err
	}
	offsets, err := parseOffsets(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.path, err)
	}
	c.last = sortedEntries(offsets)
	return offsets, nil
}

// mayContain reports whether the file has an entry for tp, or could have one after a
// power loss.
func (c *offsetCheckpoint) mayContain(tp wire.TopicPartition) bool {
	_, ok := slices.BinarySearchFunc(c.last, checkpointEntry{tp: tp}, compareEntries)
	return ok || c.last != nil && !c.synced
}

// holds reports whether the file has exactly these entries in this order, and is
// synced if durable is set.
func (c *offsetCheckpoint) holds(entries iter.Seq[checkpointEntry], durable bool) bool {
	if c.last == nil || durable && !c.synced {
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

// write replaces the file unless it holds these entries already. It is cheapest
// when they are sorted. Of several entries for a partition, the last counts.
func (c *offsetCheckpoint) write(entries iter.Seq[checkpointEntry], durable bool) error {
	if c.holds(entries, durable) {
		return nil
	}
	offsets := make([]checkpointEntry, 0, len(c.last)+len(c.last)/16)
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
	if err := vfs.WriteFileAtomic(c.fs, c.path, formatOffsets(offsets), 0o644, durable); err != nil {
		c.last = nil
		return err
	}
	c.last, c.synced = offsets, durable
	return nil
}
