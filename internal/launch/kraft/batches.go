package kraft

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// segmentFile is a segment that is not empty.
type segmentFile struct {
	path       string
	base, size int64
}

// listSegments returns the segments of a log in order.
func listSegments(fsys vfs.FS, dir string) (segments []segmentFile, err error) {
	entries, err := fsys.ReadDir(dir)
	for _, e := range entries {
		base, ok := layout.ParseOffsetName(e.Name(), layout.LogSuffix)
		if !ok {
			continue
		}
		path := filepath.Join(dir, e.Name())
		info, err := fsys.Stat(path)
		if err != nil {
			return nil, err
		}
		if info.Size() > 0 {
			segments = append(segments, segmentFile{path, base, info.Size()})
		}
	}
	return segments, err
}

// invalidBatch is the place where a file stops being a sequence of batches.
type invalidBatch struct {
	path     string
	position int64
}

func (e *invalidBatch) Error() string {
	return fmt.Sprintf("%s is corrupt at position %d", e.path, e.position)
}

// eachBatch calls f for the batches of a file, up to an *invalidBatch. It reuses their memory.
func eachBatch(fsys vfs.FS, path string, f func(record.Batch) error) error {
	file, err := fsys.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	size, err := file.Size()
	if err != nil {
		return err
	}

	in := bufio.NewReaderSize(io.NewSectionReader(file, 0, size), 64<<10)
	var b record.Batch
	for at := int64(0); at < size; at += int64(len(b)) {
		prefix, err := in.Peek(record.MinEntryPrefix)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		n, err := record.EntrySize(prefix)
		if err != nil || int64(n) > size-at {
			return &invalidBatch{path, at}
		}

		b = slices.Grow(b[:0], n)[:n]
		if _, err := io.ReadFull(in, b); err != nil {
			return err
		}
		if b.Check() != nil {
			return &invalidBatch{path, at}
		}

		if err := f(b); err != nil {
			return err
		}
	}
	return nil
}

// readRange returns the bytes of a segment from a position to its end.
func (s segmentFile) readRange(fsys vfs.FS, from int64) ([]byte, error) {
	file, err := fsys.OpenFile(s.path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.NewSectionReader(file, from, max(0, s.size-from)))
}

// isTorn reports whether err is an invalid batch that no valid one follows, as a crash leaves it.
func (s segmentFile) isTorn(fsys vfs.FS, err error) bool {
	invalid, ok := errors.AsType[*invalidBatch](err)
	if !ok {
		return false
	}
	rest, err := s.readRange(fsys, invalid.position+1)
	for ; len(rest) >= record.BatchHeaderSize; rest = rest[1:] {
		if record.Batch(rest).Magic() != 2 {
			continue
		}
		if n, err := record.EntrySize(rest); err == nil && n <= len(rest) && record.Batch(rest[:n]).Check() == nil {
			return false
		}
	}
	return err == nil
}
