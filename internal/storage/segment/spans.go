package segment

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"sync"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/sys/vfs"
)

// A batch's CRC omits its offset and leader epoch, and does not show that it belongs in this file. The hashes
// of the manifest's spans do both. Appends extend them; the scrubber and the cleaner check them. The first
// read of bytes from an earlier process does too, or leaves that to the scrubber.

var ErrHash = errors.New("the batches differ from the manifest")

// spanList describes what a segment's file should hold. Its mutex is a leaf.
type spanList struct {
	mu      sync.Mutex
	all     manifest.Spans
	checked []spanCheck // by a read; may be shorter
}

// spanCheck is what reads have found out about a span. The zero value is nothing.
type spanCheck struct {
	hash bool // matches

	// The rest is set only by the passes of spans_verify.go.
	pass     *spanPass // the one in progress, or one ahead of the reads that none has used yet
	verified int64     // how many of its bytes are intact batches; appends may have added more
	at       int64     // when, in Unix milliseconds
	unread   int64     // no read has begun at this position of the file, or after it
}

func (x *spanList) All() manifest.Spans { return x.appendTo(nil) }

func (x *spanList) appendTo(spans manifest.Spans) manifest.Spans {
	x.mu.Lock()
	defer x.mu.Unlock()
	return append(spans, x.all...)
}

func (x *spanList) Size() int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.all.Size()
}

func (x *spanList) Set(spans manifest.Spans) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.all, x.checked = slices.Clone(spans), nil
}

// Add appends the batches of a set.
func (x *spanList) Add(set []byte) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for s := record.Split(set); s.Next(); {
		x.all.Add(s.Batch(), int64(len(s.Batch())))
	}
}

func (x *spanList) ForgetChecks() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.checked = nil
}

// Unchecked returns the total size of the spans that overlap the bytes [from, stop) and have a hash
// that no read has checked. That is how much CheckSpans would have to scan.
func (x *spanList) Unchecked(from, stop int64) (n int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	pos := int64(0)
	for i, span := range x.all {
		if x.needsCheckLocked(i, pos, from, stop) {
			n += span.Size
		}
		pos += span.Size
	}
	return n
}

// needsCheckLocked reports whether the span with an index and position overlaps the bytes
// [from, stop), and has a hash that no read has checked.
func (x *spanList) needsCheckLocked(i int, pos, from, stop int64) bool {
	checked := i < len(x.checked) && x.checked[i].hash
	overlaps := pos < stop && from < pos+x.all[i].Size
	return x.all[i].Hashed && !checked && overlaps
}

// Unhashed returns the number of bytes without a hash.
func (x *spanList) Unhashed() (n int64) {
	for _, span := range x.All() {
		if !span.Hashed {
			n += span.Size
		}
	}
	return n
}

// find returns the first span that matches, with its index and position. The index is -1 if none does.
func (x *spanList) find(match func(i int, pos int64, span manifest.Span) bool) (i int, pos int64, span manifest.Span) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.findLocked(match)
}

func (x *spanList) findLocked(match func(i int, pos int64, span manifest.Span) bool) (i int, pos int64, span manifest.Span) {
	for i, span = range x.all {
		if match(i, pos, span) {
			return i, pos, span
		}
		pos += span.Size
	}
	return -1, 0, manifest.Span{}
}

// change calls f unless the span with an index has been replaced since find. Appends may have extended it.
func (x *spanList) change(i int, was manifest.Span, f func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if i < len(x.all) && (x.all[i] == was || (was.Hashed && x.all[i].First == was.First)) {
		f()
	}
}

// FirstUnhashed returns the first span without a hash, with its index and position. The index is -1 if
// there is none.
func (x *spanList) FirstUnhashed() (i int, pos int64, span manifest.Span) {
	return x.find(func(_ int, _ int64, span manifest.Span) bool { return !span.Hashed })
}

// SetHashed replaces the first bytes of a span that FirstUnhashed has returned with a hashed span. The
// rest remains a span without a hash. It does nothing if the span has been replaced since, or if current
// returns false. It calls current under the list's lock.
func (x *spanList) SetHashed(i int, unhashed, hashed manifest.Span, current func() bool) {
	x.change(i, unhashed, func() {
		if !current() {
			return
		}
		x.all[i] = hashed
		x.checked = nil
		if hashed.Size < unhashed.Size {
			x.all = slices.Insert(x.all, i+1, manifest.Span{End: unhashed.End, Size: unhashed.Size - hashed.Size})
		}
	})
}

// CheckSpans checks the hashes that cover the bytes [from, stop), unless a read has done so or the
// segment has known damage. It hashes the batch headers of whole spans, and verifies no CRC.
func (s *Segment) CheckSpans(from, stop int64) error {
	for x := &s.Spans; s.Damage.Load() == nil; { // an inspection has checked them all
		i, pos, span := x.firstUnchecked(from, stop)
		if i < 0 {
			break
		}

		ref, err := s.File.Acquire()
		if err != nil {
			return Stale(err)
		}
		ok, err := matchesSpan(ref.File, pos, span)
		ref.Release()
		if err != nil || !ok {
			return s.Corrupt(-1, pos, cmp.Or(err, ErrHash))
		}

		x.change(i, span, func() { *x.checkLocked(i) = spanCheck{hash: true} })
		from = pos + span.Size
	}
	return nil
}

// firstUnchecked returns the first span that overlaps the bytes [from, stop) and has a hash that no read
// has checked, with its index and position. The index is -1 if there is none.
func (x *spanList) firstUnchecked(from, stop int64) (i int, pos int64, span manifest.Span) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.firstUncheckedLocked(from, stop)
}

func (x *spanList) firstUncheckedLocked(from, stop int64) (i int, pos int64, span manifest.Span) {
	return x.findLocked(func(i int, pos int64, _ manifest.Span) bool { return x.needsCheckLocked(i, pos, from, stop) })
}

// checkLocked returns the state of the span with an index.
func (x *spanList) checkLocked(i int) *spanCheck {
	if i >= len(x.checked) {
		x.checked = append(x.checked, make([]spanCheck, len(x.all)-len(x.checked))...)
	}
	return &x.checked[i]
}

// NoteRead records a read of the bytes [from, stop), and reports whether VerifySpans has verified them
// all. fresh means that, in addition, the verification is not older than since, and no earlier read of
// those spans began at from or beyond. A span whose result came from a pass ahead counts as already
// read.
func (x *spanList) NoteRead(from, stop, since int64) (verified, fresh bool) {
	x.mu.Lock()
	defer x.mu.Unlock()

	fresh = true
	pos := int64(0)
	for i := range x.checked {
		c, limit := &x.checked[i], pos+x.all[i].Size
		if from < limit {
			if pos+c.verified < min(stop, limit) {
				break
			}
			fresh = fresh && c.at >= since && from >= c.unread
			c.unread = max(c.unread, from+1)
			if stop <= limit {
				return true, fresh
			}
		}
		pos = limit
	}
	return false, false
}

// HashBatches extends a span by the batches in the bytes [pos+span.Size, limit), until it has at
// least most bytes. It fails unless they are whole.
func HashBatches(file io.ReaderAt, span *manifest.Span, pos, limit, most int64) error {
	buf := ScanBuffers.Get()
	defer ScanBuffers.Put(buf)
	for sc := Scan(file, pos+span.Size, limit, *buf); span.Size < most; span.Add(sc.Header, sc.Size) {
		if ok, err := sc.Step(); !ok {
			return err
		}
	}
	return nil
}

// matchesSpan reports whether the batches at a position have a span's hash, if it has one. Only I/O
// errors are returned.
func matchesSpan(file io.ReaderAt, pos int64, span manifest.Span) (bool, error) {
	var found manifest.Span
	if !span.Hashed {
		return true, nil
	}
	if err := HashBatches(file, &found, pos, pos+span.Size, span.Size); IsIOError(err) {
		return false, err
	}
	return found == span, nil
}

// beginsOtherwise reports whether the batch at a position is valid, but has another CRC than the span
// lists for its first batch. The file then holds other batches than the listed ones, rather than corrupt
// ones. Only I/O errors are returned.
func beginsOtherwise(file io.ReaderAt, pos, size int64, span manifest.Span) (bool, error) {
	window := LookupBuffers.Get()
	defer LookupBuffers.Put(window)
	sc := Scan(file, pos, size, (*window)[:record.BatchHeaderSize])
	ok, err := sc.Step()
	if ok = ok && sc.Header.CRC() != span.First; ok {
		err = sc.Check((*window)[record.BatchHeaderSize:])
	}
	if IsIOError(err) {
		return false, err
	}
	return ok && err == nil, nil
}

// Foreign reports whether the file has the batches of another segment, judging by its first batch. It
// returns false if the file cannot be read, and leaves that error for reads to report.
func (s *Segment) Foreign() bool {
	spans := s.Spans.All()
	if len(spans) == 0 || !spans[0].Hashed {
		return false
	}
	ref, err := s.File.Acquire()
	if err != nil {
		return false
	}
	defer ref.Release()
	foreign, _ := beginsOtherwise(ref.File, 0, s.Size.Load(), spans[0])
	return foreign
}

// TruncatedSpans returns the spans for the first size bytes, whose offsets end at end. It hashes the
// remainder of the span that is cut, or leaves it without a hash if it had none or cannot be read. If no
// damage is known yet, and a complete scan of the old span gives the wrong hash, the new hash is made wrong
// too. The truncation would otherwise hide that corruption.
func (s *Segment) TruncatedSpans(size, end int64) manifest.Spans {
	old := s.Spans.All()
	spans := old.Resize(size, end)
	n := len(spans) - 1
	if n < 0 || n >= len(old) || spans[n].Hashed || !old[n].Hashed {
		return spans
	}
	ref, err := s.File.Acquire()
	if err != nil {
		return spans
	}
	defer ref.Release()
	var kept manifest.Span
	pos := size - spans[n].Size
	if HashBatches(ref.File, &kept, pos, size, MaxOffset) != nil {
		return spans
	}
	var mismatch uint32
	if whole := kept; s.Damage.Load() == nil && HashBatches(ref.File, &whole, pos, pos+old[n].Size, MaxOffset) == nil {
		mismatch = whole.Hash ^ old[n].Hash
	}

	// The last header may be corrupt, and no repair could match a span with its offsets.
	if mismatch != 0 || kept.End > end {
		kept.End = end
	}
	kept.Hash ^= mismatch
	spans[n] = kept
	return spans
}

// Describe returns the entry of a segment that ends at an offset. The caller holds maintenance.
// The entry's spans overwrite buffer, which may be nil.
func (s *Segment) Describe(end int64, buffer manifest.Spans) manifest.Segment {
	entry := manifest.Segment{Base: s.Base, End: end, Spans: s.Spans.appendTo(buffer[:0])}
	damaged := s.Damage.Load() != nil
	if damaged {
		entry.State = max(s.State, manifest.Damaged)
	} else if s.imported {
		s.imported = s.Txns.Load(s.File.cache().Fs) != nil // so that it gets a checksum; readers report an error
	}
	entry.Aborts = s.Txns.checksum(damaged)
	return entry
}

// Expect takes the spans, the state and the checksum of the transaction index from the segment's entry
// in the manifest. Later checks compare the files with them.
func (s *Segment) Expect(entry manifest.Segment) {
	s.Spans.Set(entry.Spans)
	s.State, s.imported, s.Txns.mu.listed = entry.State, len(entry.Spans) == 0, entry.Aborts
	s.MissedByReplay.Store(entry.State == manifest.Damaged) // an earlier run may have saved the result
}

// ExpectOptional marks the offsets [end, next), between the segment's last batch and the next segment,
// as possibly missing, so that a repair asks the peers for them. It is called while the log loads.
func (s *Segment) ExpectOptional(end, next int64) {
	s.Spans.Set(s.Spans.All().Resize(s.Size.Load(), end).Expect(next))
	s.Suspect = true
	if s.State != manifest.Damaged {
		s.State = manifest.Optional
	}
}

// ScrubTarget is a segment file with the bytes and offsets that it should have.
type ScrubTarget struct {
	Base, End, Size int64
	Spans           manifest.Spans
	Aborts          manifest.Checksum // if the log is not loaded
	Segment         *Segment          // nil if it is not
	Inactive        bool
}

// WithFile calls use with a reader of the .log file, which is valid until use returns. If uncached is
// set, it opens the file with vfs.OpenUncached instead of sharing the cached descriptor.
func (s *Segment) WithFile(uncached bool, use func(io.ReaderAt) error) error {
	if uncached {
		file, err := vfs.OpenUncached(s.File.cache().Fs, s.Path())
		if err != nil {
			return err
		}
		defer file.Close()
		return use(file)
	}
	ref, err := s.File.Acquire()
	if err != nil {
		return err
	}
	defer ref.Release()
	return use(ref.File)
}
