package keeper

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"barnabas/internal/sys/vfs"
)

// ErrNotEmpty is returned if an import or export would overwrite a store.
var ErrNotEmpty = errors.New("keeper: the destination already holds data")

// Moved summarizes an import or export.
type Moved struct {
	Nodes, Sessions int
	Zxid            int64
	File            string // the snapshot that was written
}

// Export writes the store in dir, whose server must be stopped, as a snapshot that
// Apache ZooKeeper 3.5 to 3.9 can start from. to is its empty dataDir. The tree,
// Stats, ACLs and zxids are preserved. Clients cannot reattach to the exported
// sessions, which expire with their ephemeral nodes.
func Export(dir, to string) (Moved, error) {
	if ok, err := vfs.Exists(vfs.OS, filepath.Join(dir, dataSubdir)); err != nil || !ok {
		return Moved{}, fmt.Errorf("keeper: %s: there is no store (%w)", dir, errors.Join(err, os.ErrNotExist))
	}
	s, err := openFiles(vfs.OS, dir, slog.Default())
	if err != nil {
		return Moved{}, err
	}
	defer func() { _ = s.close() }() // only read
	img, err := s.load()
	if err != nil {
		return Moved{}, fmt.Errorf("%s: %w", dir, err)
	}
	if img.tree == nil {
		img.tree = firstTree()
	}
	return writeStore(vfs.OS, to, &img)
}

// writeStore writes an image as the one snapshot of a new store.
func writeStore(fsys vfs.FS, dir string, img *image) (Moved, error) {
	s, err := openFiles(fsys, dir, slog.Default())
	if err != nil {
		return Moved{}, err
	}
	defer func() { _ = s.close() }() // the snapshot is already fsynced

	for _, prefix := range []string{"log.", "snapshot."} {
		zxids, err := s.files(prefix)
		if err != nil || len(zxids) > 0 {
			return Moved{}, errors.Join(fmt.Errorf("%w: %s", ErrNotEmpty, filepath.Join(dir, dataSubdir)), err)
		}
	}

	snap := img.tree.begin(img.zxid, img.sessions)
	snap.exported = true
	defer img.tree.endSnapshot()
	w, err := s.openSnapshot(snap)
	if err != nil {
		return Moved{}, err
	}
	if err := w.writeAll(img.tree); err != nil {
		w.drop()
		return Moved{}, err
	}
	if err := w.finish(); err != nil {
		return Moved{}, err
	}

	for _, parent := range s.unsynced {
		if err := s.fs.SyncDir(parent); err != nil {
			return Moved{}, err
		}
	}
	return Moved{Nodes: len(img.tree.nodes), Sessions: len(img.sessions), Zxid: img.zxid, File: s.path(snapshotName(img.zxid))}, nil
}
