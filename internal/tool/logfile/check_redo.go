package logfile

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/redo"
	"barnabas/internal/sys/vfs"
)

// After a power loss, acknowledged records may be only in the redo file until a broker starts. The
// segments can look intact meanwhile, and a copy of them must not pass for complete.

// checkedRedo is what a log directory's redo file has that its segments lack.
type checkedRedo struct {
	logDir     fs.FileInfo
	unreplayed map[redo.MarkerID]bool // the markers of the partitions that a replay would change
	lost       bool                   // the file is needed, but cannot restore all its records
}

// awaitsReplay reports a partition whose segments lack bytes that its log directory's redo file has.
func (k *checker) awaitsReplay(dir string) {
	// dir has been listed. A symbolic link may lead out of its log directory, or into it.
	full, _ := filepath.Abs(dir)
	resolved, _ := filepath.EvalSymlinks(dir)

	markers := markersIn(dir)
	for _, path := range []string{dir, resolved, full} {
		unreplayed := k.redoOf(filepath.Join(path, "..")).unreplayed
		if slices.ContainsFunc(markers, func(id redo.MarkerID) bool { return unreplayed[id] }) {
			k.unread = true
			k.bad(dir, "it lacks records that are only in %s; start the broker once, which replays that file", layout.RedoFile)
			return
		}
	}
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

	file := filepath.Join(logDir, layout.RedoFile)
	unreplayed, condition, err := findUnreplayed(logDir)
	checked := checkedRedo{logDir: info, unreplayed: unreplayed}
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		checked.lost = true
		k.unreadable(file, err)
	case condition == redo.Damaged && readHighWatermarks(logDir).Flags()&checkpoint.UsesRedo != 0:
		checked.lost, k.unread = true, true
		k.bad(file, "it is missing or corrupt; after a power loss, the segments may lack acknowledged records")
	}
	k.redoFiles = append(k.redoFiles, checked)
	return checked
}

// dropRedoFlag tells a broker that the copy of a log directory needs no redo file, if its segments lack nothing.
func (k *checker) dropRedoFlag(logDir, copied string) error {
	if checked := k.redoOf(logDir); checked.lost || len(checked.unreplayed) > 0 {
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

// findUnreplayed returns the markers of the partition directories that a replay would change.
func findUnreplayed(logDir string) (map[redo.MarkerID]bool, redo.Condition, error) {
	unreplayed := map[redo.MarkerID]bool{}
	markers := map[string][]redo.MarkerID{}
	condition, err := redo.Read(vfs.OS, filepath.Join(logDir, layout.RedoFile), func(e redo.Entry, data []byte) error {
		if unreplayed[e.Marker] || !layout.ValidDirName(e.Partition) {
			return nil
		}

		dir := filepath.Join(logDir, e.Partition.String())
		if _, listed := markers[dir]; !listed {
			markers[dir] = markersIn(dir)
		}
		segment := filepath.Join(dir, layout.OffsetName(e.Base, layout.LogSuffix))
		if slices.Contains(markers[dir], e.Marker) && !hasBytes(segment, e.Position, data) {
			unreplayed[e.Marker] = true
		}
		return nil
	})
	return unreplayed, condition, err
}

func markersIn(dir string) (markers []redo.MarkerID) {
	entries, _ := os.ReadDir(dir) // the other checks report errors
	for _, e := range entries {
		if id, ok := redo.ParseMarker(e.Name()); ok {
			markers = append(markers, id)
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
