package segment

import (
	"errors"
	"io"
	"slices"
	"syscall"
)

// Sectors that fail with EIO are read as zeros when a segment is inspected, so that
// their batches become Damage and are repaired like corrupt ones.
const (
	SectorSize = 4096
	// A failing read can take seconds. After preciseFailures of them the rest of a request
	// is given up at once, and after maxFailures the reader returns EIO.
	preciseFailures = 64
	maxFailures     = 256
)

// SectorReader reads a file with zeros in place of its unreadable byte ranges.
type SectorReader struct {
	File       io.ReaderAt
	Unreadable []Extent // only Pos and Limit are set
	Discover   bool     // add to Unreadable instead of returning EIO
}

// ReadAt reads into p, with zeros for the ranges in Unreadable. If Discover is set, a range that fails
// with EIO is added to them and read as zeros too, until there are maxFailures of them.
func (r *SectorReader) ReadAt(p []byte, off int64) (n int, err error) {
	for step := int64(len(p)); n < len(p) && err == nil; {
		from, to := off+int64(n), off+int64(len(p))
		if i := slices.IndexFunc(r.Unreadable, func(e Extent) bool { return e.Pos <= from && from < e.Limit }); i >= 0 {
			zeros := p[n : min(to, r.Unreadable[i].Limit)-off]
			clear(zeros)
			n += len(zeros)
			continue
		}

		if step == SectorSize {
			to = min(to, from-from%SectorSize+SectorSize)
		}
		for _, e := range r.Unreadable {
			if e.Pos > from {
				to = min(to, e.Pos)
			}
		}

		var got int
		got, err = r.File.ReadAt(p[n:to-off], from)
		if n += got; !r.Discover || !errors.Is(err, syscall.EIO) || len(r.Unreadable) >= maxFailures {
			continue
		}

		// Below preciseFailures, a failed read is repeated sector by sector, so that only the bad sectors are given
		// up.
		if err = nil; step == SectorSize || len(r.Unreadable) >= preciseFailures {
			r.Unreadable = append(r.Unreadable, Extent{Pos: off + int64(n), Limit: to})
		} else {
			step = SectorSize
		}
	}
	return n, err
}

// KnownSectors returns a reader of the segment's file that gives zeros for the sectors that were unreadable
// when it was inspected.
func (s *Segment) KnownSectors(file io.ReaderAt) io.ReaderAt {
	if d := s.Damage.Load(); d != nil && len(d.Unreadable) > 0 {
		return &SectorReader{File: file, Unreadable: d.Unreadable}
	}
	return file
}
