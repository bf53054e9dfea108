package segment

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"sync/atomic"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// Segment is one .log file with its indexes. Small fields are adjacent, here and in its parts, to
// avoid padding: a broker may have hundreds of thousands.
type Segment struct {
	location
	segmentHealth
	File    Handle
	Offsets index
	Times   index
	Txns    TxnIndex
	Size    atomic.Int64 // valid bytes of the .log file
	Created int64        // ms; when this process created or loaded it

	// largest timestamp and the last offset of its batch, for the time index;
	// -1: not known, or there is none. Written under Log.mu.
	MaxTimestamp atomic.Int64
	MaxOffset    atomic.Int64
	KnownMax     atomic.Bool // both are valid

	// of the active segment, guarded by Log.mu
	SinceIndex     int32 // bytes since the last index entry
	FirstTimestamp int64 // of the first batch, -1 while there is none
	LastTimeEntry  int64 // timestamp of the last time index entry, -1
	WritebackAt    int64 // the size at which writeback is next due

	InRedo uint64 // the redo.Position of the latest write with some of its bytes, or 0; guarded by Log.mu

	ReservedTo atomic.Int64 // this process reserved disk space up to here
	Growing    atomic.Bool  // is queued for writeback

	Active   atomic.Bool // appends go here; its indexes are not rebuilt by readers
	Reserved atomic.Bool // disk space may be reserved beyond its end

	Dirty   atomic.Bool // the .log file has bytes that were not synced
	Gap     atomic.Bool // the gap before it was logged
	rebuilt atomic.Bool // the index was rebuilt once; not again for long scans
}

// New returns the segment with a base offset in a directory. It opens and creates no file. now is in
// Unix milliseconds.
func New(at *Directory, base, now int64) *Segment {
	s := &Segment{Created: now, FirstTimestamp: -1, LastTimeEntry: -1}
	s.WarmSince.Store(now)
	s.Base = base
	s.Home.Store(at)
	s.File.At, s.File.suffix = &s.location, layout.LogSuffix
	s.Offsets.init(&s.location, layout.IndexSuffix, OffsetEntry)
	s.Times.init(&s.location, layout.TimeIndexSuffix, TimeEntry)
	s.Txns.at = &s.location
	s.MaxTimestamp.Store(-1)
	s.MaxOffset.Store(-1)
	return s
}

func (s *Segment) Path() string { return s.File.path() }

// FileName returns the name of the .log file in its directory.
func (s *Segment) FileName() string { return layout.OffsetName(s.Base, layout.LogSuffix) }

// Corrupt wraps cause in a CorruptionError, unless it is an I/O error.
func (s *Segment) Corrupt(offset, pos int64, cause error) error {
	if IsIOError(cause) {
		return cause
	}
	return &CorruptionError{Path: s.Path(), Segment: s.Base, Offset: offset, Pos: pos, Cause: cause}
}

// Close closes the handles; slices in use stay readable.
func (s *Segment) Close() {
	s.File.close()
	s.Offsets.close()
	s.Times.close()
}

var ErrStale = errors.New("segment was deleted") // internal: retry

// Stale turns fs.ErrNotExist and ErrClosed into ErrStale, because the segment may have been deleted under the
// reader.
func Stale(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrClosed) {
		return ErrStale
	}
	return err
}

// place is the position and offset range of a batch.
type place struct {
	Pos, Size  int64
	Base, last int64
}

// Locate finds the first batch that reaches offset, among the first limit bytes;
// false when all end below it.
func (s *Segment) Locate(offset, limit int64) (place, bool, error) {
	return s.locateIn(Ordinary, offset, limit)
}

// locateIn finds the first batch that reaches offset among the first limit bytes, reading in the given
// slots. If the index misleads it, it rebuilds the indexes and searches again. So it does, once per
// segment, if the entry was far from the batch. Readers do not rebuild the active segment's indexes, so
// there it scans from the beginning instead.
func (s *Segment) locateIn(slots Slots, offset, limit int64) (place, bool, error) {
	if limit == 0 {
		return place{}, false, nil // the file may not exist yet
	}
	start, err := s.floor(offset, slots)
	if err != nil {
		return place{}, false, err
	}
	at, ok, hops, err := s.find(start, offset, limit, slots)
	lost := start > 0 && (start >= limit || err != nil && !errors.Is(err, ErrStale) || ok && at.Pos == start && at.Base > offset)
	far := hops > 4096 && s.rebuilt.CompareAndSwap(false, true)
	if !lost && !far {
		return at, ok, err
	}
	// The index points at no batch, or far from the target.
	start = 0
	if !s.Active.Load() {
		if err := s.RebuildIndexes(); err != nil {
			return place{}, false, err
		}
		if start, err = s.floor(offset, slots); err != nil {
			return place{}, false, err
		}
	}
	at, ok, _, err = s.find(start, offset, limit, slots)
	return at, ok, err
}

// floor returns the position of the index entry for offset, or 0.
func (s *Segment) floor(offset int64, slots Slots) (int64, error) {
	if err := s.CheckIndexes(); err != nil {
		return 0, err
	}
	var e [OffsetEntry]byte
	ok, err := s.Offsets.floor(relativeOf, min(offset-s.Base, 1<<31-1), e[:], slots)
	if err != nil || !ok {
		return 0, Stale(err)
	}
	return positionOf(e[:]), nil
}

// find scans the bytes [start, limit) for the first batch that reaches offset. It also returns the
// number of headers that it read, by which locateIn recognizes an index that is too sparse.
func (s *Segment) find(start, offset, limit int64, slots Slots) (place, bool, int, error) {
	ref, err := s.File.AcquireIn(slots, os.O_RDWR)
	if err != nil {
		return place{}, false, 0, Stale(err)
	}
	defer ref.Release()
	buf := LookupBuffers.Get()
	defer LookupBuffers.Put(buf)
	sc := Scan(ref.Reader(slots), start, limit, *buf)
	for {
		ok, err := sc.Step()
		if err != nil {
			return place{}, false, sc.hops, s.Corrupt(offset, sc.Next, err)
		}
		if !ok {
			return place{}, false, sc.hops, nil
		}
		if last := sc.Header.LastOffset(); last >= offset {
			return place{sc.Pos, sc.Size, sc.Header.BaseOffset(), last}, true, sc.hops, nil
		}
	}
}

// CheckIndexes validates the index files on first use, and rebuilds them if they are
// invalid.
func (s *Segment) CheckIndexes() error {
	if s.Offsets.State.Load().known && s.Times.State.Load().known {
		return nil
	}
	s.Offsets.check.Lock()
	defer s.Offsets.check.Unlock()
	if s.Offsets.State.Load().known && s.Times.State.Load().known {
		return nil
	}
	good, err := s.AdoptIndexes()
	if err != nil {
		return Stale(err)
	}
	if good {
		return nil
	}
	return s.rebuildIndexesLocked()
}

// AdoptIndexes starts using the index files, and reports whether it could. Both must exist and consist
// of whole entries, and the last offset entry must point into the .log file. The other entries are not
// checked.
func (s *Segment) AdoptIndexes() (bool, error) {
	good, err := s.Offsets.adopt()
	if err != nil {
		return false, err
	}
	goodTimes, err := s.Times.adopt()
	if err != nil {
		return false, err
	}
	var e [TimeEntry]byte
	if good {
		ok, err := s.Offsets.Last(e[:])
		if err != nil {
			return false, err
		}
		good = !ok || int64(binary.BigEndian.Uint32(e[4:])) < s.Size.Load()
	}
	if !good || !goodTimes {
		s.Offsets.State.Store(Unknown)
		s.Times.State.Store(Unknown)
	}
	return good && goodTimes, nil
}

func (s *Segment) RebuildIndexes() error {
	s.Offsets.check.Lock()
	defer s.Offsets.check.Unlock()
	return s.rebuildIndexesLocked()
}

// rebuildInterval is the spacing of entries of an index that is rebuilt by a
// reader: Kafka's default of index.interval.bytes.
const rebuildInterval = 4096

// rebuildIndexesLocked rebuilds both indexes from the batches before the first corrupt header. The caller
// holds Offsets.check. The next flush writes the files.
func (s *Segment) rebuildIndexesLocked() error {
	ref, err := s.File.Acquire()
	if err != nil {
		return Stale(err)
	}
	defer ref.Release()
	buf := ScanBuffers.Get()
	defer ScanBuffers.Put(buf)
	ix := NewIndexer(rebuildInterval)
	sc := Scan(ref.File, 0, s.Size.Load(), *buf)
	for {
		ok, err := sc.Step()
		if IsIOError(err) {
			return err
		}
		if err != nil || !ok {
			break // the scan cannot pass a corrupt header
		}
		ix.Add(s.Base, sc.Header, sc.Pos, sc.Size)
	}
	ix.Finish(s.Base)
	s.Offsets.Replace(ix.Offsets)
	s.Times.Replace(ix.Times)
	return nil
}

// Indexer builds index entries like Kafka's LogSegment.append.
type Indexer struct {
	interval       int
	Since          int
	After          int64 // entries up to this offset already exist
	MaxTs, MaxOff  int64
	LastTs         int64 // of the last time entry
	Offsets, Times []byte
}

func NewIndexer(interval int) *Indexer {
	return &Indexer{interval: interval, After: -1, MaxTs: -1, MaxOff: -1, LastTs: -1}
}

// Add takes the next batch of the segment with a base offset. Once more than interval bytes have passed
// since the last entry, a batch beyond After gets an offset entry, and a time entry if the largest
// timestamp has grown.
func (ix *Indexer) Add(base int64, h record.Batch, pos, size int64) {
	if ts := h.MaxTimestamp(); ts > ix.MaxTs {
		ix.MaxTs, ix.MaxOff = ts, h.LastOffset()
	}
	if ix.Since > ix.interval && h.LastOffset() > ix.After {
		ix.Offsets = binary.BigEndian.AppendUint32(ix.Offsets, uint32(h.LastOffset()-base))
		ix.Offsets = binary.BigEndian.AppendUint32(ix.Offsets, uint32(pos))
		ix.addTime(base)
		ix.Since = 0
	}
	ix.Since += int(size)
}

func (ix *Indexer) addTime(base int64) {
	if ix.MaxTs <= ix.LastTs {
		return
	}
	ix.Times = binary.BigEndian.AppendUint64(ix.Times, uint64(ix.MaxTs))
	ix.Times = binary.BigEndian.AppendUint32(ix.Times, uint32(ix.MaxOff-base))
	ix.LastTs = ix.MaxTs
}

// Finish adds a time entry if the largest timestamp has grown since the last one. The time index of a rolled
// segment ends with that timestamp.
func (ix *Indexer) Finish(base int64) { ix.addTime(base) }

// Largest returns the segment's largest timestamp for retention and searches. If that is not known yet, it
// comes from the time index and CorrectLargest. Without a timestamp, it returns the file's modification time.
func (s *Segment) Largest(fsys vfs.FS) (int64, error) {
	if ts := s.MaxTimestamp.Load(); s.KnownMax.Load() && ts >= 0 {
		return ts, nil
	}
	if !s.KnownMax.Load() {
		if err := s.CheckIndexes(); err != nil {
			return 0, err
		}
		var e [TimeEntry]byte
		ok, err := s.Times.Last(e[:])
		if err != nil {
			return 0, Stale(err)
		}
		if ok {
			offset := s.Base + int64(binary.BigEndian.Uint32(e[8:]))
			s.MaxOffset.Store(offset)
			s.MaxTimestamp.Store(s.CorrectLargest(TimestampOf(e[:]), offset))
		}
		s.KnownMax.Store(true)
		if ok {
			return s.MaxTimestamp.Load(), nil
		}
	}
	info, err := fsys.Stat(s.Path())
	if err != nil {
		return 0, Stale(err)
	}
	return info.ModTime().UnixMilli(), nil
}

// MarkDeleted renames the segment's files to *.deleted, which loading removes, and
// returns the new names. Close must have been called.
func (s *Segment) MarkDeleted(fsys vfs.FS) ([]string, error) {
	var names []string
	var errs []error
	for _, suffix := range []string{layout.LogSuffix, layout.IndexSuffix, layout.TimeIndexSuffix, layout.TxnIndexSuffix} {
		name := s.Name(suffix)
		err := fsys.Rename(name, name+layout.DeletedSuffix)
		switch {
		case err == nil:
			names = append(names, name+layout.DeletedSuffix)
		case errors.Is(err, fs.ErrNotExist):
		case suffix == layout.LogSuffix:
			// The records stay, and without their transaction index the aborted ones would pass for committed.
			return nil, err
		default:
			errs = append(errs, err)
		}
	}
	return names, errors.Join(errs...)
}
