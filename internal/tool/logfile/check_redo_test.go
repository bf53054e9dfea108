package logfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/redo"
	"barnabas/internal/sys/vfs"
)

// writeRedoFile gives a log directory a redo file with one entry.
func writeRedoFile(t *testing.T, dir string, e redo.Entry, data []byte) {
	t.Helper()
	ring, err := redo.Create(vfs.OS, filepath.Join(dir, layout.RedoFile), redo.MinSize, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer ring.Close()

	entries := e.Append(nil, len(data))
	copy(entries[len(entries)-len(data):], data)
	if err := ring.Write(entries); err != nil {
		t.Fatal(err)
	}
}

func TestACopyIsIncompleteWhileRecordsAreOnlyInTheRedoFile(t *testing.T) {
	const marker, replacedMarker = 1, 3
	segment, err := os.ReadFile("../../storage/testdata/kafka-3.9.1/mixed-0/" + zero + ".log")
	if err != nil {
		t.Fatal(err)
	}
	end := int64(len(segment))

	for name, c := range map[string]struct {
		marker     redo.MarkerID
		position   int64
		incomplete bool
	}{
		"the segment ends before the entry": {marker, end, true},
		"the segment has other bytes there": {marker, 1, true},
		"the segment has the entry's bytes": {marker, 0, false},
		"the entry no longer counts":        {replacedMarker, end, false},
	} {
		t.Run(name, func(t *testing.T) {
			out, problems, _ := checked(t, "d", func(dir string) {
				write(t, nil, dir, "mixed-0", "barnabas-redo.0000000000000001.deleted")
				e := redo.Entry{Partition: wire.TopicPartition{Topic: "mixed"}, Marker: c.marker, Position: c.position}
				writeRedoFile(t, dir, e, segment[:100])
			})

			complete := strings.Contains(out, "has every whole batch")
			if problems != c.incomplete || complete == c.incomplete {
				t.Errorf("problems = %t, complete = %t; want %t and %t:\n%s", problems, complete, c.incomplete, !c.incomplete, out)
			}
		})
	}
}
