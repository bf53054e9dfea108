package segment

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"sort"
	"sync"
	"sync/atomic"

	"barnabas/internal/sys/vfs"
)

// The two sparse indexes of a segment (Kafka's OffsetIndex and TimeIndex) hold sorted
// big-endian entries:
//
//	.index      relative offset int32, position int32              8 bytes
//	.timeindex  timestamp int64, relative offset int32             12 bytes
//
// An offset entry gives the position in the .log file of the batch with that last
// offset. A time entry means that no record up to that offset has a larger timestamp.
// Kafka preallocates the files and trims them on roll or close; after a crash they end
// in zeros.
const (
	OffsetEntry = 8
	TimeEntry   = 12
)

// index is an offset or time index. Entries are appended in memory under Log.mu and
// written to the file under maintenance. Readers use the published state.
type index struct {
	width int
	File  Handle
	State atomic.Pointer[indexState]
	check sync.Mutex // serializes validating and rebuilding the file
}

// indexState is immutable except for the entries beyond N, which an append fills
// before it increments N.
type indexState struct {
	inFile int          // entries in the file
	buf    []byte       // entries after those
	N      atomic.Int64 // how many of them are published
	trim   bool         // the file has more than inFile entries, or is missing
	known  bool         // inFile was checked
	gen    uint64       // counts replacements, see Flush
}

// Unknown is the state of an index whose file has not been read.
var Unknown = &indexState{}

func (x *index) init(at *location, suffix string, width int) {
	x.width, x.File.At, x.File.suffix = width, at, suffix
	x.State.Store(Unknown)
}

// empty is shared by all new indexes. It has no buffer, so the first entry replaces it.
var empty = &indexState{known: true, trim: true}

// Fresh resets the index for a new, empty segment.
func (x *index) Fresh() { x.State.Store(empty) }

// Unwritten reports whether the index uses no entry of its file, and the file awaits a rewrite, as after
// Fresh or Replace.
func (x *index) Unwritten() bool {
	st := x.State.Load()
	return st.trim && st.inFile == 0
}

// Replace makes entries the whole index.
func (x *index) Replace(entries []byte) {
	st := &indexState{known: true, trim: true, buf: entries, gen: x.State.Load().gen + 1}
	st.N.Store(int64(len(entries) / x.width))
	x.State.Store(st)
}

// Count returns the number of entries.
func (x *index) Count() int {
	st := x.State.Load()
	return st.inFile + int(st.N.Load())
}

// grow returns the buffer for the next entry; publish must follow. The caller holds Log.mu, or is loading the
// log.
func (x *index) grow() (st *indexState, entry []byte) {
	st = x.State.Load()
	n := int(st.N.Load())
	if (n+1)*x.width > len(st.buf) {
		bigger := &indexState{inFile: st.inFile, trim: st.trim, gen: st.gen, known: st.known, buf: make([]byte, max(8, 2*n)*x.width)}
		copy(bigger.buf, st.buf[:n*x.width])
		bigger.N.Store(int64(n))
		x.State.Store(bigger)
		st = bigger
	}
	return st, st.buf[n*x.width : (n+1)*x.width]
}

func (st *indexState) publish() { st.N.Add(1) }

func (x *index) AppendOffset(relative, pos int32) {
	st, e := x.grow()
	binary.BigEndian.PutUint32(e, uint32(relative))
	binary.BigEndian.PutUint32(e[4:], uint32(pos))
	st.publish()
}

func (x *index) AppendTime(timestamp int64, relative int32) {
	st, e := x.grow()
	binary.BigEndian.PutUint64(e, uint64(timestamp))
	binary.BigEndian.PutUint32(e[8:], uint32(relative))
	st.publish()
}

// Entry reads entry i of st into p.
func (x *index) Entry(st *indexState, i int, p []byte) error {
	if i >= st.inFile {
		at := (i - st.inFile) * x.width
		copy(p, st.buf[at:at+x.width])
		return nil
	}
	ref, err := x.File.AcquireFlag(os.O_RDWR)
	if err != nil {
		return err
	}
	defer ref.Release()
	_, err = ref.File.ReadAt(p[:x.width], int64(i*x.width))
	return err
}

// Accessors for the fields of an entry. Entries are sorted by each of them.
func relativeOf(e []byte) int64 { return int64(binary.BigEndian.Uint32(e)) }

func positionOf(e []byte) int64 { return int64(binary.BigEndian.Uint32(e[4:])) }

func TimestampOf(e []byte) int64 { return int64(binary.BigEndian.Uint64(e)) }

// floor copies to e the last entry whose field is at most k, or returns false.
func (x *index) floor(field func([]byte) int64, k int64, e []byte, slots Slots) (bool, error) {
	st := x.State.Load()
	n := int(st.N.Load())
	if n > 0 && field(st.buf) <= k {
		i := sort.Search(n, func(i int) bool { return field(st.buf[i*x.width:]) > k })
		copy(e, st.buf[(i-1)*x.width:i*x.width])
		return true, nil
	}
	if st.inFile == 0 {
		return false, nil
	}
	ref, err := x.File.AcquireIn(slots, os.O_RDWR)
	if err != nil {
		return false, err
	}
	defer ref.Release()
	return x.floorInFile(ref.Reader(slots), st.inFile, field, k, e)
}

// floorInFile copies to e the last of a file's first n entries whose field is at most k, or returns
// false. Its binary search reads single entries until the remaining range fits one buffer.
func (x *index) floorInFile(file io.ReaderAt, n int, field func([]byte) int64, k int64, e []byte) (bool, error) {
	buf := LookupBuffers.Get()
	defer LookupBuffers.Put(buf)
	page := len(*buf) / x.width

	lo, hi := 0, n // the result's index + 1 is in [lo, hi]
	for hi-lo > page {
		mid := int(uint(lo+hi) >> 1)
		if _, err := file.ReadAt((*buf)[:x.width], int64(mid*x.width)); err != nil {
			return false, err
		}
		if field(*buf) <= k {
			lo = mid
		} else {
			hi = mid
		}
	}
	if hi == lo {
		return false, nil
	}

	b := (*buf)[:(hi-lo)*x.width]
	if _, err := file.ReadAt(b, int64(lo*x.width)); err != nil {
		return false, err
	}
	i := sort.Search(hi-lo, func(i int) bool { return field(b[i*x.width:]) > k })
	if i == 0 {
		return false, nil
	}
	copy(e, b[(i-1)*x.width:i*x.width])
	return true, nil
}

// Last copies the last entry to e; false when there is none.
func (x *index) Last(e []byte) (bool, error) {
	st := x.State.Load()
	n := st.inFile + int(st.N.Load())
	if n == 0 {
		return false, nil
	}
	return true, x.Entry(st, n-1, e)
}

// adopt starts using the file's entries, ignoring the trailing zeros of a crash. It
// returns false if the file is missing or has an invalid size.
func (x *index) adopt() (bool, error) {
	ref, err := x.File.Acquire()
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer ref.Release()

	size, err := ref.File.Size()
	if err != nil {
		return false, err
	}

	n := int(size / int64(x.width))
	var e [TimeEntry]byte
	zero := func(i int) bool {
		if err == nil {
			_, err = ref.File.ReadAt(e[:x.width], int64(i*x.width))
		}
		return err == nil && e == [TimeEntry]byte{}
	}
	if n > 0 && zero(n-1) {
		n = sort.Search(n, zero)
	}
	if err != nil {
		return false, err
	}

	x.State.Store(&indexState{inFile: n, known: true, trim: size != int64(n*x.width), gen: x.State.Load().gen + 1})
	return size%int64(x.width) == 0, nil
}

// Keep drops the entries from i on. Appends must be blocked.
func (x *index) Keep(i int) {
	st := x.State.Load()
	n := st.inFile + int(st.N.Load())
	if i >= n {
		return
	}
	kept := &indexState{inFile: min(i, st.inFile), known: st.known, trim: true, gen: st.gen + 1}
	if more := i - kept.inFile; more > 0 {
		kept.buf = append([]byte(nil), st.buf[:more*x.width]...)
		kept.N.Store(int64(more))
	}
	x.State.Store(kept)
}

// Flush writes the in-memory entries, trims the file and fsyncs it. It does nothing if the index is
// unchanged or its file was never read. written reports whether the file may have been created or
// trimmed, so it is false after a plain append. The caller holds maintenance; appends may continue.
// swap publishes a state under Log.mu.
func (x *index) Flush(sync func(vfs.File) error, swap func(func())) (written bool, err error) {
	st := x.State.Load()
	n := int(st.N.Load())
	// The number of entries in a file that was never read is unknown, so a write could destroy them.
	if !st.known || n == 0 && !st.trim {
		return false, nil
	}

	ref, err := x.File.AcquireFlag(os.O_RDWR | os.O_CREATE)
	if err != nil {
		return false, err
	}
	defer ref.Release()
	if n > 0 {
		if _, err := ref.File.WriteAt(st.buf[:n*x.width], int64(st.inFile*x.width)); err != nil {
			return false, err
		}
	}
	inFile := st.inFile + n
	// Beyond its entries the file may have those of truncated records, or Kafka's preallocated zeros.
	if st.trim {
		if err := ref.File.Truncate(int64(inFile * x.width)); err != nil {
			return false, err
		}
	}

	// A time entry lost in a power loss could not be detected later.
	if err := sync(ref.File); err != nil {
		return false, err
	}

	// The written entries leave memory. Those that appends have added meanwhile stay for the next flush.
	swap(func() {
		now := x.State.Load()
		if now.gen != st.gen {
			return // replaced meanwhile; the next flush writes the new entries
		}
		rest := int(now.N.Load()) - n
		next := &indexState{inFile: inFile, known: true, gen: st.gen}
		if rest > 0 {
			next.buf = append([]byte(nil), now.buf[n*x.width:(n+rest)*x.width]...)
			next.N.Store(int64(rest))
		}
		x.State.Store(next)
	})
	return st.trim, nil
}

// Extend adds entries. Appends must be blocked.
func (x *index) Extend(entries []byte) {
	st := x.State.Load()
	if n := int(st.N.Load()) * x.width; n > 0 {
		entries = append(st.buf[:n:n], entries...)
	}
	next := &indexState{inFile: st.inFile, known: true, trim: true, buf: entries, gen: st.gen + 1}
	next.N.Store(int64(len(entries) / x.width))
	x.State.Store(next)
}

// Search returns the number of entries at the front for which keep is true.
func (x *index) Search(keep func(e []byte) bool) (int, error) {
	st := x.State.Load()
	var e [TimeEntry]byte
	var failed error
	n := sort.Search(st.inFile+int(st.N.Load()), func(i int) bool {
		if failed == nil {
			failed = x.Entry(st, i, e[:])
		}
		return failed != nil || !keep(e[:])
	})
	return n, failed
}

func (x *index) close() { x.File.close() }

// LastIndexed returns the offset of the last index entry, or -1. In an index written
// by a Kafka follower, the offset may be several batches after the entry's position.
func (s *Segment) LastIndexed() (int64, error) {
	var e [OffsetEntry]byte
	has, err := s.Offsets.Last(e[:])
	if err != nil || !has {
		return -1, err
	}
	return s.Base + int64(binary.BigEndian.Uint32(e[:])), nil
}
