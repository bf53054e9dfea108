package logfile

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"sort"
	"strings"

	"barnabas/internal/protocol/record"
)

// timeErrors are the mismatches of a time index and its log, as pairs with the index's
// value first (DumpLogSegments.TimeIndexDumpErrors).
type timeErrors struct {
	mismatches, notInOrder, notFound [][2]int64
}

// timeIndex prints a time index and checks each entry: the segment must have a batch
// with that last offset and largest timestamp, and timestamps must grow.
func (d *dump) timeIndex(name string, base int64) error {
	stem := strings.TrimSuffix(name, ".timeindex")
	log, err := os.Open(stem + ".log")
	if err != nil {
		return err
	}
	defer log.Close()
	offsets, err := os.ReadFile(stem + ".index")
	if err != nil && !os.IsNotExist(err) { // without one the segment is read from its beginning
		return err
	}

	wrong := &timeErrors{}
	before := int64(-1)
	var failed error
	first := true
	err = d.entries(name, 12, func(e []byte) bool {
		ts, offset := int64(binary.BigEndian.Uint64(e)), base+int64(binary.BigEndian.Uint32(e[8:]))
		if offset == base && !first {
			return false // zeros that a crash left
		}
		first = false

		last, largest, err := findBatch(log, positionBefore(offsets, base, offset), offset)
		switch {
		case err != nil:
			failed = err
			return false
		case last != offset:
			wrong.notFound = append(wrong.notFound, [2]int64{offset, last})
		default:
			if largest != ts {
				wrong.mismatches = append(wrong.mismatches, [2]int64{ts, largest})
			}
			if before >= ts {
				wrong.notInOrder = append(wrong.notInOrder, [2]int64{ts, before})
			}
		}

		if !d.verify {
			d.line("", fields{{"timestamp", ts}, {"offset", offset}})
		}
		before = ts
		return true
	})

	if len(wrong.mismatches)+len(wrong.notInOrder)+len(wrong.notFound) > 0 {
		d.times[name] = wrong
	}
	if err == nil {
		err = failed
	}
	return err
}

// positionBefore looks up an offset in the offset index.
func positionBefore(index []byte, base, offset int64) int64 {
	n := sort.Search(len(index)/8, func(i int) bool {
		return base+int64(binary.BigEndian.Uint32(index[8*i:])) > offset
	})
	if n == 0 {
		return 0
	}
	return int64(binary.BigEndian.Uint32(index[8*n-4:]))
}

// findBatch returns the last offset of the first batch from a position on that
// reaches an offset, and its largest timestamp; -1 when there is none.
func findBatch(log *os.File, pos, offset int64) (last, largest int64, err error) {
	info, err := log.Stat()
	if err != nil {
		return -1, -1, err
	}
	head := make([]byte, record.BatchHeaderSize)
	for {
		n, err := log.ReadAt(head, pos)
		if err != nil && err != io.EOF {
			return -1, -1, err
		}
		size, err := entrySize(head[:n])
		if err != nil || size == 0 || pos+int64(size) > info.Size() {
			return -1, -1, nil
		}
		b := record.Batch(head[:n])
		if b.LastOffset() < offset {
			pos += int64(size)
			continue
		}
		return b.LastOffset(), b.MaxTimestamp(), nil
	}
}

// snapshotFault describes the corruption of a producer snapshot, with the messages of
// Kafka's ProducerStateManager.
func snapshotFault(data []byte) string {
	switch {
	case len(data) < 10:
		return "Snapshot failed schema validation: it is shorter than its header"
	case len(data)-10 < 46*int(binary.BigEndian.Uint32(data[6:])):
		return fmt.Sprintf("Snapshot failed schema validation: %d bytes are not enough for %d producers", len(data), binary.BigEndian.Uint32(data[6:]))
	case binary.BigEndian.Uint16(data) != 1:
		return fmt.Sprintf("Snapshot contained an unknown file version %d", int16(binary.BigEndian.Uint16(data)))
	}
	stored, computed := binary.BigEndian.Uint32(data[2:]), crc32.Checksum(data[6:], crc32.MakeTable(crc32.Castagnoli))
	if stored != computed {
		return fmt.Sprintf("Snapshot is corrupt (CRC is no longer valid). Stored crc: %d. Computed crc: %d", stored, computed)
	}
	return ""
}

// fault reports a malformed file. The command continues with the next.
func (d *dump) fault(text string) {
	if d.c.JSON {
		d.line("", fields{{"fault", text}})
		return
	}
	d.warn("%s", text)
}
