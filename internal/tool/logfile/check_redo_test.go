package logfile

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/redo"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/tool/cli"
)

const markerFile = "barnabas-redo.0000000000000001"

// writeRedoFile gives a log directory a redo file with the parts of mixed-0's first segment between the positions.
func writeRedoFile(t *testing.T, dir string, marker redo.MarkerID, segment []byte, positions ...int) {
	t.Helper()
	ring, err := redo.Create(vfs.OS, filepath.Join(dir, layout.RedoFile), redo.MinSize, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer ring.Close()

	for i, from := range positions[:len(positions)-1] {
		data := segment[from:positions[i+1]]
		e := redo.Entry{Partition: wire.TopicPartition{Topic: "mixed"}, Marker: marker, Position: int64(from)}
		entries := e.Append(nil, len(data))
		copy(entries[len(entries)-len(data):], data)
		if err := ring.Write(entries); err != nil {
			t.Fatal(err)
		}
	}
}

func TestACopyHasTheRecordsOfTheRedoFile(t *testing.T) {
	const marker, replacedMarker = 1, 3
	segment, err := os.ReadFile("../../storage/testdata/kafka-3.9.1/mixed-0/" + zero + ".log")
	if err != nil {
		t.Fatal(err)
	}
	_, _, all := checked(t, "d", func(string) {})
	end := len(segment)
	var starts []int // of the batches
	for batches := record.Split(segment); batches.Next(); {
		starts = append(starts, batches.Position())
	}
	first := starts[1]
	holed := slices.Concat(segment[:first+30], make([]byte, 300), segment[first+330:])

	for name, c := range map[string]struct {
		marker            redo.MarkerID
		found             []byte
		problems, isWhole bool
	}{
		"the segment has the bytes":     {marker, segment, false, true},
		"the segment ends early":        {marker, segment[:first+50], true, true},
		"the segment has a hole":        {marker, holed, true, true},
		"the entries no longer count":   {replacedMarker, segment, false, true},
		"the entries follow lost bytes": {marker, segment[:50], true, false},
	} {
		t.Run(name, func(t *testing.T) {
			out, problems, batches := checked(t, "d", func(dir string) {
				write(t, nil, dir, "mixed-0", markerFile)
				write(t, c.found, dir, "mixed-0", zero+".log")
				write(t, []byte("0\n1\n#redo 0 0\n"), dir, layout.HighWatermarkFile)
				writeRedoFile(t, dir, c.marker, segment, first, starts[2], starts[3], end)
			})

			saysWhole := strings.Contains(out, "has every whole batch")
			isWhole := slices.EqualFunc(batches, all, slices.Equal)
			if problems != c.problems || saysWhole != c.isWhole || isWhole != c.isWhole {
				t.Errorf("problems = %t, the copy is whole = %t, and said to be = %t; want %t and %t:\n%s",
					problems, isWhole, saysWhole, c.problems, c.isWhole, out)
			}
			if flagged := readHighWatermarks(copyIn(out)).Flags()&checkpoint.UsesRedo != 0; flagged == c.isWhole {
				t.Errorf("the copy has the flag #redo = %t, want %t", flagged, !c.isWhole)
			}
		})
	}
}

func removeCleanFile(t *testing.T, dir string) {
	t.Helper()
	if err := os.Remove(filepath.Join(dir, layout.CleanFile)); err != nil {
		t.Fatal(err)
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
		"no checkpoint to ask":      {"", []byte("x"), true},
		"neither file":              {"", nil, false},
		"a stale truncated file":    {"0\n0\n", []byte("x"), false},
		"a file after a clean end":  {"", []byte("x"), false},
		"no file after a clean end": {"0\n0\n", nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			out, problems, _ := checked(t, "d", func(dir string) {
				if !strings.Contains(name, "clean end") {
					removeCleanFile(t, dir)
				}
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

func TestADamagedFlagStillNeedsItsFile(t *testing.T) {
	const damaged = "0\n2\n#fsync-all 0 0\n#rgdo 0 0\n"
	for name, c := range map[string]struct {
		checkpoint string
		files      []string
		incomplete bool
	}{
		"a corrupt flag":        {damaged, nil, true},
		"a clean shutdown":      {damaged, []string{layout.CleanFile}, false},
		"a replay on full disk": {"0\n1\n#redo 0 0\n", []string{layout.RedoReplayedFile}, false},
		"another program's run": {"0\n0\n", nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			out, _, _ := checked(t, "d", func(dir string) {
				removeCleanFile(t, dir)
				write(t, []byte(c.checkpoint), dir, layout.HighWatermarkFile)
				for _, file := range c.files {
					write(t, nil, dir, file)
				}
			})

			if complete := strings.Contains(out, "has every whole batch"); complete == c.incomplete {
				t.Errorf("complete = %t, want %t:\n%s", complete, !c.incomplete, out)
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
			write(t, nil, actual, markerFile)
			logDir := filepath.Dir(actual)
			if name == "out of the log directory" {
				logDir = filepath.Dir(link)
			}
			writeRedoFile(t, logDir, 1, []byte("other bytes"), 0, 11)

			if name == "as the working directory" {
				t.Chdir(link)
				link = "../mixed-0"
			}

			var out strings.Builder
			err := CheckLogCommand().Execute(&cli.Call{Context: t.Context(), Out: &out, Err: &out}, []string{"--log-dirs", link})
			if err != cli.ErrReported || strings.Count(out.String(), "only in the redo file") != 1 {
				t.Errorf("error = %v, want one report of the redo file:\n%s", err, out.String())
			}
		})
	}
}
