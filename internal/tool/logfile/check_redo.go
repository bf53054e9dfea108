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

// awaitsReplay reports a partition whose segments lack bytes that its log directory's redo file has.
func (k *checker) awaitsReplay(dir string) {
	// dir has been listed. A symbolic link may lead into its log directory, or out of it.
	named, _ := filepath.Abs(dir)
	resolved, _ := filepath.EvalSymlinks(named)

	for _, path := range []string{named, resolved} {
		if k.unreplayedIn(filepath.Dir(path))[filepath.Base(path)] {
			k.unread = true
			k.bad(dir, "it lacks records that are only in %s; start the broker once, which writes them to the segments", layout.RedoFile)
			return
		}
	}
}

// unreplayedIn reads a log directory's redo file once, and reports one that cannot restore all its records.
func (k *checker) unreplayedIn(logDir string) map[string]bool {
	logDir, _ = filepath.EvalSymlinks(logDir)
	if partitions, isRead := k.unreplayed[logDir]; isRead {
		return partitions
	}

	file := filepath.Join(logDir, layout.RedoFile)
	partitions, condition, err := findUnreplayed(logDir)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		k.unreadable(file, err)
	case condition == redo.Damaged && usesRedo(logDir):
		k.unread = true
		k.bad(file, "it is missing or corrupt; after a power loss, the segments may lack acknowledged records")
	}
	k.unreplayed[logDir] = partitions
	return partitions
}

// usesRedo reports whether some records of a log directory may be durable only in its redo file.
func usesRedo(logDir string) bool {
	highWatermarks := checkpoint.NewOffsetFile(vfs.OS, filepath.Join(logDir, layout.HighWatermarkFile))
	_, _ = highWatermarks.Read() // the other checks report errors
	return highWatermarks.Flags()&checkpoint.UsesRedo != 0
}

// findUnreplayed returns the names of the partition directories that a replay would change.
func findUnreplayed(logDir string) (map[string]bool, redo.Condition, error) {
	unreplayed := map[string]bool{}
	markers := map[string][]redo.MarkerID{}
	condition, err := redo.Read(vfs.OS, filepath.Join(logDir, layout.RedoFile), func(e redo.Entry, data []byte) error {
		name := e.Partition.String()
		if unreplayed[name] || !layout.ValidDirName(e.Partition) {
			return nil
		}

		dir := filepath.Join(logDir, name)
		if _, listed := markers[name]; !listed {
			markers[name] = markersIn(dir)
		}
		if slices.Contains(markers[name], e.Marker) {
			unreplayed[name] = !hasBytes(filepath.Join(dir, layout.OffsetName(e.Base, layout.LogSuffix)), e.Position, data)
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
