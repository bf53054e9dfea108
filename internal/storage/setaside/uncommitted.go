package setaside

import (
	"os"
	"path/filepath"
	"strings"

	"barnabas/internal/sys/vfs"
)

// markerPrefix begins the name of an empty file, which records that the records of one set-aside
// file were never committed. That file keeps its name, so that earlier releases still restore and
// expire it. The marker does not match set-aside.*, which operators pass to restore-records.
const markerPrefix = ".barnabas_uncommitted."

// MarkerOf returns the path of the marker that a set-aside file has if it is uncommitted.
func MarkerOf(path string) string {
	dir, name := filepath.Split(path)
	return dir + markerPrefix + strings.TrimSuffix(strings.TrimPrefix(name, prefix), suffix)
}

// MarkUncommitted creates the marker of a set-aside file. It is durable once the directory is synced.
func MarkUncommitted(fsys vfs.FS, path string) error {
	marker, err := fsys.OpenFile(MarkerOf(path), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	return marker.Close()
}
