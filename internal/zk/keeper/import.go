package keeper

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"barnabas/internal/sys/vfs"
)

// ErrNoLogs is returned for a snapshot whose transaction logs may be in another directory.
// Apache ZooKeeper takes no snapshot at shutdown, so its newest one can be months old.
var ErrNoLogs = errors.New("keeper: the transaction logs are missing")

// epochFile exists in the store of each member of an Apache ensemble.
const epochFile = "currentEpoch"

// Source names the files of a stopped Apache ZooKeeper 3.4 to 3.9, or an export.
type Source struct {
	Dir    string // dataDir
	LogDir string // dataLogDir, or "" if it is Dir
	// WithoutLogs accepts a snapshot that no log continues.
	WithoutLogs bool
}

// Read returns the source's state, and changes no file. Compressed snapshots are not supported.
func (src Source) Read() (*State, error) {
	s := &fileStore{fs: vfs.OS, dir: src.Dir, logDir: src.LogDir, logger: slog.Default(), readOnly: true, importing: true}
	for _, dir := range []string{s.dir, s.logs()} {
		if _, err := s.fs.Stat(filepath.Join(dir, dataSubdir)); err != nil {
			return nil, fmt.Errorf("keeper: %s has no directory %s: is it ZooKeeper's dataDir or dataLogDir? (%w)", dir, dataSubdir, err)
		}
	}
	img, err := s.load()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", src.Dir, err)
	}
	if img.tree == nil {
		return nil, fmt.Errorf("keeper: %s: no snapshot and no log (%w)", src.Dir, os.ErrNotExist)
	}
	if !src.WithoutLogs {
		if err := s.checkComplete(&img); err != nil {
			return nil, err
		}
	}
	return newState(img, Header{Zxid: img.zxid, Secret: newSecret()}), nil
}

// checkComplete returns ErrNoLogs unless the logs reach the loaded snapshot, or that is an unused export.
func (s *fileStore) checkComplete(img *image) error {
	logs := filepath.Join(s.logs(), dataSubdir)
	own := img.secret != nil
	if s.lastZxid != 0 {
		// Our server does not log failed writes, so its snapshot can be ahead of its logs.
		if own || s.lastZxid >= img.zxid {
			return nil
		}
		return fmt.Errorf("%w: those in %s end at zxid %#x, before %s", ErrNoLogs, logs, s.lastZxid, snapshotName(img.zxid))
	}
	origin, err := s.originOf(img.zxid)
	if err != nil {
		return err
	}
	if origin == fromExport && !own {
		return nil
	}
	return fmt.Errorf("%w: %s has none, so any change after %s would be lost", ErrNoLogs, logs, snapshotName(img.zxid))
}

// checkTakeover keeps a server from starting on a dataDir of Apache ZooKeeper without its dataLogDir.
// It accepts a snapshot of unknown origin, because earlier releases did not mark what they imported.
func (s *fileStore) checkTakeover(snapshot int64) error {
	origin, err := s.originOf(snapshot)
	if err != nil || origin != fromApache {
		return err
	}
	return fmt.Errorf("%w: %s has a snapshot of Apache ZooKeeper, but none of the changes after it. "+
		"Name its dataLogDir, with --from-logs of barnabas zookeeper import or, in an ensemble, with --apache-log-dir", ErrNoLogs, s.dir)
}

// snapshotOrigin is what last wrote to a store that has neither a log nor a secret.
type snapshotOrigin int

const (
	fromUnknown snapshotOrigin = iota // a standalone Apache ZooKeeper before 3.6, or an export of an earlier release
	fromApache
	fromExport
)

// originOf examines the newest snapshot, which must be valid. An export stops being one when Apache
// ZooKeeper starts on it: a standalone server replaces the snapshot, and a member adds epochFile.
func (s *fileStore) originOf(snapshot int64) (snapshotOrigin, error) {
	snapshots, listErr := s.files("snapshot.")
	member, statErr := vfs.Exists(s.fs, s.path(epochFile))
	if err := errors.Join(listErr, statErr); err != nil {
		return fromUnknown, err
	}
	if member || len(snapshots) > 1 {
		return fromApache, nil
	}
	if len(snapshots) == 0 {
		return fromUnknown, nil
	}
	f, err := s.fs.OpenFile(s.path(snapshotName(snapshot)), os.O_RDONLY, 0)
	if err != nil {
		return fromUnknown, err
	}
	defer f.Close()

	// Without Apache's digest, the file ends with "/", the checksum and "/".
	const slash = "\x00\x00\x00\x01/"
	header := make([]byte, headerSize)
	trailer := make([]byte, len(slash)+8+len(slash))
	_, headerErr := f.ReadAt(header, 0)
	_, trailerErr := f.ReadAt(trailer, s.snapSize.Load()-int64(len(trailer)))
	switch err := errors.Join(headerErr, trailerErr); {
	case err != nil:
		return fromUnknown, err
	case !bytes.HasPrefix(trailer, []byte(slash)):
		return fromApache, nil
	case bytes.Equal(header, fileHeader(snapMagic, exportDBID)):
		return fromExport, nil
	}
	return fromUnknown, nil
}
