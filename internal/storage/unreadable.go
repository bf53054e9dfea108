package storage

import (
	"errors"
	"io"
	"slices"
	"syscall"
)

// Sectors that fail with EIO are read as zeros when a segment is inspected, so that
// their batches become Damage and are repaired like corrupt ones.
const (
	sectorSize = 4096
	// A failing read can take seconds. After preciseFailures of them the rest of a request
	// is given up at once, and after maxFailures the disk is.
	preciseFailures = 64
	maxFailures     = 256
)

// sectorReader reads a file with zeros in place of its unreadable byte ranges.
type sectorReader struct {
	file       io.ReaderAt
	unreadable []extent // only pos and limit are set
	discover   bool     // add to unreadable instead of returning EIO
}

func (r *sectorReader) ReadAt(p []byte, off int64) (n int, err error) {
	for step := int64(len(p)); n < len(p) && err == nil; {
		from, to := off+int64(n), off+int64(len(p))
		if i := slices.IndexFunc(r.unreadable, func(e extent) bool { return e.pos <= from && from < e.limit }); i >= 0 {
			zeros := p[n : min(to, r.unreadable[i].limit)-off]
			clear(zeros)
			n += len(zeros)
			continue
		}
		if step == sectorSize {
			to = min(to, from-from%sectorSize+sectorSize)
		}
		for _, e := range r.unreadable {
			if e.pos > from {
				to = min(to, e.pos)
			}
		}
		var got int
		got, err = r.file.ReadAt(p[n:to-off], from)
		if n += got; !r.discover || !errors.Is(err, syscall.EIO) || len(r.unreadable) >= maxFailures {
			continue
		}
		if err = nil; step == sectorSize || len(r.unreadable) >= preciseFailures {
			r.unreadable = append(r.unreadable, extent{pos: off + int64(n), limit: to})
		} else {
			step = sectorSize
		}
	}
	return n, err
}

// knownSectors returns a reader of the segment's file that skips the sectors that were
// unreadable when it was inspected.
func (s *segment) knownSectors(file io.ReaderAt) io.ReaderAt {
	if d := s.damage.Load(); d != nil && len(d.unreadable) > 0 {
		return &sectorReader{file: file, unreadable: d.unreadable}
	}
	return file
}

// retryUnreadable inspects again the segments whose I/O errors were transient.
func (l *Log) retryUnreadable() {
	for _, s := range *l.segments.Load() {
		d := s.damage.Load()
		if d == nil || len(d.unreadable) == 0 {
			continue
		}
		if ref, err := s.file.acquire(); err == nil {
			_, err = ref.file.ReadAt(make([]byte, 1), d.unreadable[0].pos)
			if ref.release(); err == nil {
				_ = l.inspect(s.base) // the damage stays
			}
		}
	}
}
