package logfile

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/redo"
	"barnabas/internal/sys/vfs"
)

// After a power loss, acknowledged records may be only in the redo file until a broker starts. The
// segments can look intact meanwhile, and a copy of them must not pass for complete.

// awaitsReplay reports a partition whose segments lack bytes that its log directory's redo file has.
func (k *checker) awaitsReplay(dir string) {
	full, _ := filepath.Abs(dir) // so that "." has a name; it has been listed
	logDir := filepath.Dir(full)
	if k.unreplayed[logDir] == nil {
		partitions, err := findUnreplayed(logDir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			k.unreadable(filepath.Join(logDir, layout.RedoFile), err)
		}
		k.unreplayed[logDir] = partitions
	}

	if k.unreplayed[logDir][filepath.Base(full)] {
		k.unread = true
		k.bad(dir, "it lacks records that are only in %s; start the broker once, which writes them to the segments", layout.RedoFile)
	}
}

// findUnreplayed returns the names of the partition directories that a replay would change.
func findUnreplayed(logDir string) (map[string]bool, error) {
	unreplayed := map[string]bool{}
	markers := map[string][]redo.MarkerID{}
	_, err := redo.Read(vfs.OS, filepath.Join(logDir, layout.RedoFile), func(e redo.Entry, data []byte) error {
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
	return unreplayed, err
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
