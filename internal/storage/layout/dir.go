package layout

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// OrphanedIndexes returns the index files without a segment, left by a crash during
// its deletion. A later segment with the same base offset would adopt them.
func OrphanedIndexes(entries []fs.DirEntry, bases []int64) (names []string) {
	for _, e := range entries {
		for _, suffix := range []string{IndexSuffix, TimeIndexSuffix, TxnIndexSuffix} {
			base, ok := ParseOffsetName(e.Name(), suffix)
			if _, has := slices.BinarySearch(bases, base); ok && !has && !e.IsDir() {
				names = append(names, e.Name())
			}
		}
	}
	return names
}

// LogDirMode is the mode of a new log directory, before the umask. It keeps other users from the records, whatever the
// modes of the files below it.
const LogDirMode = 0o770

func LockDir(fsys vfs.FS, path string) (io.Closer, error) {
	lock, err := fsys.Lock(filepath.Join(path, lockFile))
	if errors.Is(err, vfs.ErrLocked) {
		err = fmt.Errorf("log directory %s is in use: log.dirs names it twice, or another broker (Barnabas or Apache Kafka) holds %s: %w", path, lockFile, err)
	}
	return lock, err
}

// CheckUnused returns an error that wraps vfs.ErrLocked if a broker has the log
// directory open. Open reports all other problems.
func CheckUnused(fsys vfs.FS, path string) error {
	lock, err := LockDir(fsys, path)
	if errors.Is(err, vfs.ErrLocked) {
		return err
	}
	if err == nil {
		_ = lock.Close()
	}
	return nil
}

// ReadIfPresent returns the content of a file. One that is missing or too long reads as empty.
func ReadIfPresent(fsys vfs.FS, path string, limit int64) ([]byte, error) {
	data, err := vfs.ReadFile(fsys, path, limit)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, vfs.ErrTooLong) {
		return nil, nil
	}
	return data, err
}

// ListPartitions returns the partitions that have a log or a future log in a log
// directory. It changes no file.
func ListPartitions(fsys vfs.FS, dir string) (all []wire.TopicPartition, err error) {
	entries, err := fsys.ReadDir(dir)
	for _, e := range entries {
		if tp, ok := ParsePartitionDir(e.Name()); ok {
			all = append(all, tp)
		} else if tp, ok := ParseFutureDir(e.Name()); ok {
			all = append(all, tp)
		}
	}
	return all, err
}
