package logfile

import (
	"bytes"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sort"

	"barnabas/internal/storage"
	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/redo"
	"barnabas/internal/sys/vfs"
)

// After a power loss, acknowledged records may be only in the redo file until a broker starts. So segments
// are checked and copied as they will be after the replay.

// checkedRedo is what a log directory's redo file has that its segments lack.
type checkedRedo struct {
	logDir  fs.FileInfo
	pending map[redo.MarkerID]pendingWrites
	lost    bool // the file is needed, but cannot restore all its records
}

// pendingWrites are those of one partition, by the name of the segment's file. Each list ascends, without overlaps.
type pendingWrites map[string][]pendingWrite

type pendingWrite struct {
	position int64
	data     []byte
}

func (w pendingWrite) end() int64 { return w.position + int64(len(w.data)) }

// pendingIn returns what a replay would change in a partition's directory, and reports that.
func (k *checker) pendingIn(dir string) pendingWrites {
	// dir has been listed. A symbolic link may lead out of its log directory, or into it.
	full, _ := filepath.Abs(dir)
	resolved, _ := filepath.EvalSymlinks(dir)

	markers := markersIn(dir)
	for _, path := range []string{dir, resolved, full} {
		pending := k.redoOf(filepath.Join(path, "..")).pending
		for _, id := range markers {
			if pending[id] != nil {
				k.bad(dir, "some of its records are only in the redo file until the broker starts%s", k.repair.says("; the copy has them"))
				return pending[id]
			}
		}
	}
	return nil
}

// redoOf reads a log directory's redo file once, and reports one that is lost.
func (k *checker) redoOf(logDir string) checkedRedo {
	info, err := os.Stat(logDir)
	if err != nil { // the user may reach it only by another path
		return checkedRedo{}
	}
	if i := slices.IndexFunc(k.redoFiles, func(c checkedRedo) bool { return os.SameFile(c.logDir, info) }); i >= 0 {
		return k.redoFiles[i]
	}

	checked := checkedRedo{logDir: info, pending: map[redo.MarkerID]pendingWrites{}}
	result, err := storage.PreviewReplay(vfs.OS, logDir, func(e redo.Entry, data []byte) error {
		name := layout.OffsetName(e.Base, layout.LogSuffix)
		if !hasBytes(filepath.Join(logDir, e.Partition.String(), name), e.Position, data) {
			checked.add(e.Marker, name, pendingWrite{e.Position, data})
		}
		return nil
	})
	switch {
	case err != nil:
		k.unreadable(filepath.Join(logDir, layout.RedoFile), err)
	case result.Doubt != "":
		k.unread = true
		k.bad(logDir, "%s; after a power loss, the segments may lack acknowledged records", result.Doubt)
	}

	// A partition without a directory may have been deleted or moved, which only the broker can tell.
	for _, u := range result.Unreplayed {
		const format = "%s; the broker's next start sets offsets %d-%d aside%s%s"
		omitted := k.repair.says("; the copy lacks them")
		if u.LogDir == "" {
			k.note(logDir, format, u.Reason, u.First, u.Last, ", unless the partition was deleted or moved", omitted)
			continue
		}
		k.unread = true
		k.bad(logDir, format, u.Reason, u.First, u.Last, "", omitted)
	}

	checked.lost = err != nil || result.Doubt != ""
	k.redoFiles = append(k.redoFiles, checked)
	return checked
}

// add copies a write. Under one marker a segment only grows, so bytes that come again are the same.
func (c checkedRedo) add(marker redo.MarkerID, segment string, w pendingWrite) {
	if c.pending[marker] == nil {
		c.pending[marker] = pendingWrites{}
	}
	writes := c.pending[marker][segment]

	repeated := int64(0)
	if len(writes) > 0 {
		repeated = max(writes[len(writes)-1].end()-w.position, 0)
	}
	if repeated < int64(len(w.data)) {
		c.pending[marker][segment] = append(writes, pendingWrite{w.position + repeated, bytes.Clone(w.data[repeated:])})
	}
}

// replayedFile is a segment's file with its pending writes.
type replayedFile struct {
	file   io.ReaderAt
	writes []pendingWrite
}

func (f replayedFile) size(ofFile int64) int64 {
	if len(f.writes) == 0 {
		return ofFile
	}
	return max(ofFile, f.writes[len(f.writes)-1].end())
}

// ReadAt implements io.ReaderAt. A replay leaves no hole, so the writes continue where the file ends.
func (f replayedFile) ReadAt(b []byte, position int64) (int, error) {
	n, err := f.file.ReadAt(b, position)
	if err != nil && err != io.EOF {
		return n, err
	}

	first := sort.Search(len(f.writes), func(i int) bool { return f.writes[i].end() > position })
	for _, w := range f.writes[first:] {
		at := max(w.position-position, 0)
		if at >= int64(len(b)) {
			break
		}
		n = max(n, int(at)+copy(b[at:], w.data[max(position-w.position, 0):]))
	}
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// dropRedoFlag tells a broker that the copy of a log directory needs no redo file, unless that was lost.
func (k *checker) dropRedoFlag(logDir, copied string) error {
	if k.redoOf(logDir).lost {
		return nil
	}
	highWatermarks := readHighWatermarks(copied)
	return highWatermarks.SaveFlags(highWatermarks.Flags() &^ checkpoint.UsesRedo)
}

func readHighWatermarks(logDir string) *checkpoint.OffsetFile {
	file := checkpoint.NewOffsetFile(vfs.OS, filepath.Join(logDir, layout.HighWatermarkFile))
	_, _ = file.Read() // the other checks report errors
	return &file
}

func markersIn(dir string) (markers []redo.MarkerID) {
	entries, _ := os.ReadDir(dir) // the other checks report errors
	for _, e := range entries {
		for _, format := range []redo.Format{redo.Current, redo.Release13} {
			if id, ok := format.ParseMarker(e.Name()); ok {
				markers = append(markers, id)
			}
		}
	}
	return markers
}

func hasBytes(name string, position int64, want []byte) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()

	found := make([]byte, len(want))
	n, _ := f.ReadAt(found, position)
	return bytes.Equal(found[:n], want)
}
