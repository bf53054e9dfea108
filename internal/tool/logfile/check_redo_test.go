package logfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/redo"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/tool/cli"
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
				write(t, []byte("0\n1\n#redo 0 0\n"), dir, layout.HighWatermarkFile)
				e := redo.Entry{Partition: wire.TopicPartition{Topic: "mixed"}, Marker: c.marker, Position: c.position}
				writeRedoFile(t, dir, e, segment[:100])
			})

			complete := strings.Contains(out, "has every whole batch")
			if problems != c.incomplete || complete == c.incomplete {
				t.Errorf("problems = %t, complete = %t; want %t and %t:\n%s", problems, complete, c.incomplete, !c.incomplete, out)
			}
			if flagged := readHighWatermarks(copyIn(out)).Flags()&checkpoint.UsesRedo != 0; flagged != c.incomplete {
				t.Errorf("the copy has the flag #redo = %t, want %t", flagged, c.incomplete)
			}
		})
	}
}

func copyIn(output string) string {
	_, rest, _ := strings.Cut(output, "the copy in ")
	return strings.Fields(rest)[0]
}

func TestACopyIsIncompleteIfTheRedoFileIsNeededAndLost(t *testing.T) {
	for name, c := range map[string]struct {
		checkpoint string
		redoFile   []byte
		incomplete bool
	}{
		"no file":                   {"0\n1\n#redo 0 0\n", nil, true},
		"a truncated file":          {"0\n1\n#redo 0 0\n", []byte("x"), true},
		"a stale truncated file":    {"0\n0\n", []byte("x"), false},
		"no file after a clean end": {"0\n0\n", nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			out, problems, _ := checked(t, "d", func(dir string) {
				write(t, []byte(c.checkpoint), dir, layout.HighWatermarkFile)
				if c.redoFile != nil {
					write(t, c.redoFile, dir, layout.RedoFile)
				}
			})

			complete := strings.Contains(out, "has every whole batch")
			if problems != c.incomplete || complete == c.incomplete {
				t.Errorf("problems = %t, complete = %t; want %t and %t:\n%s", problems, complete, c.incomplete, !c.incomplete, out)
			}
		})
	}
}

func TestTheRedoFileIsFoundThroughASymbolicLink(t *testing.T) {
	for _, name := range []string{"into the log directory", "out of the log directory", "as the working directory"} {
		t.Run(name, func(t *testing.T) {
			actual, link := filepath.Join(t.TempDir(), "mixed-0"), filepath.Join(t.TempDir(), "mixed-0")
			if err := os.CopyFS(actual, os.DirFS("../../storage/testdata/kafka-3.9.1/mixed-0")); err != nil {
				t.Fatal(err)
			}
			if err := os.Symlink(actual, link); err != nil {
				t.Fatal(err)
			}
			write(t, nil, actual, "barnabas-redo.0000000000000001.deleted")
			logDir := filepath.Dir(actual)
			if name == "out of the log directory" {
				logDir = filepath.Dir(link)
			}
			writeRedoFile(t, logDir, redo.Entry{Partition: wire.TopicPartition{Topic: "mixed"}, Marker: 1}, []byte("other bytes"))

			if name == "as the working directory" {
				t.Chdir(link)
				link = "../mixed-0"
			}

			var out strings.Builder
			err := CheckLogCommand().Execute(&cli.Call{Context: t.Context(), Out: &out, Err: &out}, []string{"--log-dirs", link})
			if err != cli.ErrReported || strings.Count(out.String(), "only in "+layout.RedoFile) != 1 {
				t.Errorf("error = %v, want one report of the redo file:\n%s", err, out.String())
			}
		})
	}
}
