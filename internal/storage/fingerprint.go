package storage

import (
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

// A file that was copied over a segment, or swapped with it, has valid batches, and those of a
// sibling partition can have the same offsets and epochs. So each segment has a fingerprint, which
// the manifest saves: the CRC of its first batch with records. Markers are the same in all partitions
// of a transaction. A CRC omits the header fields that are corrected in place.
//
// Only a valid batch with another CRC makes a segment foreign. The verifier finds everything else.

const (
	// fingerprintWithin is the position from which no batch is a fingerprint.
	fingerprintWithin = 64 << 10
	// fingerprintReads bounds the files that one save of the manifest reads, in a log that Kafka wrote.
	fingerprintReads = 32
)

// fingerprint is a CRC with hasCRC and the bits after it, or one of these states.
type fingerprint int64

const (
	fingerprintUnread  fingerprint = iota
	fingerprintAwaited             // this process wrote all batches, and none has records
	fingerprintAbsent              // the file has no such batch, or a corrupt one
	hasCRC             fingerprint = 1 << 32
	withoutEpoch       fingerprint = 1 << 33 // the batch is a message before v2
	notAtStart         fingerprint = 1 << 34 // markers or empty batches precede it
)

// fingerprints are those that a segment may have. They differ while a repair or the cleaner replaces it.
type fingerprints struct {
	current, next fingerprint
	unconfirmed   bool // see fingerprint_compare.go
	// foreignBelow, unless it is 0, is where this process began to append to a foreign file. It is not saved.
	foreignBelow int64
}

func (f fingerprints) known() bool { return f.current >= hasCRC }

// fingerprintOf returns the fingerprint that the batch at a position gives, if none precedes it.
func fingerprintOf(h record.Batch, pos int64) fingerprint {
	switch {
	case pos >= fingerprintWithin:
		return fingerprintAbsent
	case h.Magic() < 2:
		return hasCRC | withoutEpoch | fingerprint(h.CRC())
	case h.Control() || h.Count() == 0:
		return fingerprintAwaited
	case pos > 0:
		return hasCRC | notAtStart | fingerprint(h.CRC())
	}
	return hasCRC | fingerprint(h.CRC())
}

func (s *segment) fingerprints() fingerprints {
	if f := s.fingerprint.Load(); f != nil {
		return *f
	}
	return fingerprints{}
}

func (s *segment) setFingerprint(f fingerprint) {
	s.fingerprint.Store(&fingerprints{current: f, next: f})
}

// noteBatch is called for each batch that is written to a segment.
func (s *segment) noteBatch(h record.Batch, pos int64) {
	if pos == 0 || s.fingerprints().current == fingerprintAwaited {
		s.setFingerprint(fingerprintOf(h, pos))
	}
}

// readFingerprint returns the fingerprint of a file. It trusts a header that has the expected one,
// so it usually reads a few hundred bytes. Faults are left to the verifier.
func readFingerprint(file io.ReaderAt, size int64, expected fingerprint) fingerprint {
	window := lookupBuffers.Get().(*[]byte)
	defer lookupBuffers.Put(window)
	for sc := scan(file, 0, size, (*window)[:512]); ; {
		if ok, _ := sc.step(); !ok {
			return fingerprintAbsent
		}
		f := fingerprintOf(sc.header, sc.pos)
		if f == expected {
			return f
		}
		scratch := scanBuffers.Get().(*[]byte)
		err := sc.check(*scratch)
		if scanBuffers.Put(scratch); err != nil {
			return fingerprintAbsent
		}
		if f != fingerprintAwaited {
			return f
		}
	}
}

// refute reports whether a file begins with the batches of another segment.
func (f fingerprints) refute(file io.ReaderAt, size int64) bool {
	return f.known() && f.exclude(readFingerprint(file, size, f.current))
}

func (f fingerprints) exclude(found fingerprint) bool {
	return f.known() && found >= hasCRC && uint32(found) != uint32(f.current) && uint32(found) != uint32(f.next)
}

// foreignBytes returns where the batches of another segment end, or 0. After a misdirected write,
// the segment's own follow a torn one. Only I/O errors are returned.
func (f fingerprints) foreignBytes(file io.ReaderAt, size int64) (int64, error) {
	if !f.refute(file, size) {
		return 0, nil
	}
	if f.foreignBelow > 0 {
		size = min(size, f.foreignBelow)
	}
	window, scratch := scanBuffers.Get().(*[]byte), scanBuffers.Get().(*[]byte)
	defer scanBuffers.Put(window)
	defer scanBuffers.Put(scratch)
	for sc := scan(file, 0, size, *window); ; {
		pos := sc.next
		ok, err := sc.step()
		if ok {
			err = sc.check(*scratch)
		}
		if isIOError(err) {
			return 0, err
		}
		if !ok || err != nil {
			return pos, nil
		}
	}
}

// checkFingerprint returns a CorruptionError if the segment's file is foreign.
func (s *segment) checkFingerprint(file io.ReaderAt) error {
	if s.fingerprints().refute(file, s.size.Load()) {
		return s.corrupt(-1, 0, errForeign)
	}
	return nil
}

// fileFingerprint is readFingerprint of the segment's file.
func (s *segment) fileFingerprint() fingerprint {
	size := s.size.Load()
	if size == 0 {
		return fingerprintAbsent
	}
	ref, err := s.file.acquire()
	if err != nil {
		return fingerprintAbsent // readers report it
	}
	defer ref.release()
	return readFingerprint(ref.file, size, s.fingerprints().current)
}

// foreign reports whether the segment's file begins with the batches of another segment.
func (s *segment) foreign() bool {
	f := s.fingerprints()
	if !f.known() {
		return false
	}
	foreign := f.exclude(s.fileFingerprint())
	s.genuine.Store(!foreign)
	return foreign
}

// takeFingerprint reads the fingerprint of a segment that has none, and reports whether it tried.
// The caller holds maintenance.
func (s *segment) takeFingerprint() bool {
	if s.fingerprint.Load() != nil || s.size.Load() == 0 || s.damage.Load() != nil {
		return false
	}
	f := s.fileFingerprint()
	s.fingerprint.CompareAndSwap(nil, &fingerprints{current: f, next: f, unconfirmed: true})
	return true
}

// fingerprintScrubbed gives an intact segment a fingerprint, which the next checkpoint saves.
func (l *Log) fingerprintScrubbed(s *segment) {
	if s == nil || s.fingerprint.Load() != nil {
		return
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.readyLoaded() == nil && slices.Contains(*l.segments.Load(), s) {
		s.takeFingerprint()
	}
}

// listFingerprints sets the fingerprints of a manifest, except those of the segments that overlap
// [from, to), and reports whether they differ from the saved ones. With replaced, the first of those keeps
// its fingerprints. The caller holds maintenance.
func (l *Log) listFingerprints(m *manifest, from, to int64, replaced bool) (changed bool) {
	if len(m.entries) == 0 {
		return false
	}
	m.fingerprints = map[int64]fingerprints{}
	reads, end := 0, int64(maxOffset)
	for _, s := range slices.Backward(*l.segments.Load()) {
		stays := s.base >= to || end <= from
		if stays && l.state.Load() == loaded && reads < fingerprintReads && s.takeFingerprint() {
			reads++
		}
		durable := s.base < l.recovery.Load() || s.expected > 0
		if f := s.fingerprints(); f.known() && durable && (stays || replaced && s.base == from) {
			f.foreignBelow = 0
			m.fingerprints[s.base] = f
		}
		end = s.base
	}
	return !maps.Equal(m.fingerprints, l.manifest.fingerprints)
}

// allowFingerprint lets a segment have the fingerprint of its replacement too, and reports whether
// that is another one. The caller holds maintenance, and saves the manifest before the swap.
func (s *segment) allowFingerprint(made *segment) bool {
	f, next := s.fingerprints(), made.fingerprints().current
	if !f.known() || next < hasCRC || next == f.current {
		return false
	}
	if f.next != f.current && s.fileFingerprint() == f.next { // a crash followed an earlier swap
		f.current = f.next
	}
	f.next = next
	s.fingerprint.Store(&f)
	return true
}

// expectFingerprints gives the segments their listed fingerprints while the log loads, unless
// another broker may have rewritten them. Kafka and older releases drop the log's note (see
// noteSuffix) at their first retention check. Before that, their truncations show in the leader
// epochs, if the records have any, and their cleaners in the checkpoint or the files' times.
func (l *Log) expectFingerprints(segs []*segment, m manifest, path string) {
	current := filepath.Base(path) == manifestFile || l.dir().sameCache || !l.dir().cleanAt.IsZero() // a power loss can leave the copy stale
	if !l.found.listed && l.found.startDoubt != startCorrupt || l.copying || !current {
		return
	}
	var listed epochs
	listed.mu.entries = m.epochs
	changedAt := func(offset int64) bool {
		was, is := listed.forOffset(offset), l.epochs.forOffset(offset)
		return was >= 0 && is >= 0 && was != is
	}
	crashed := l.dir().cleanAt.IsZero()
	for i, s := range segs {
		f, ok := m.fingerprints[s.base]
		last := int64(maxOffset)
		if i+1 < len(segs) {
			last = segs[i+1].base - 1
		}
		truncated := changedAt(s.base) || crashed && (f.current&withoutEpoch != 0 || f.current&notAtStart != 0 && changedAt(last))
		compacted := l.cleaned.Load() > m.cleaned && s.base < l.cleaned.Load()
		if ok && !truncated && !compacted && !(crashed && l.swappedSince(s, path)) {
			s.fingerprint.Store(&f)
		}
	}
}

// swappedSince is cleanedSince, if the segment's index is new too. In a copy without the files'
// times, any segment may be a cleaner's.
func (l *Log) swappedSince(s *segment, manifestPath string) bool {
	if !l.mayHaveCleaner() {
		return false
	}
	listed, err := l.dir().fs.Stat(manifestPath)
	if err != nil || !stamped(listed) {
		return true
	}
	if !l.cleanedSince(s, manifestPath) {
		return false
	}
	index, err := l.dir().fs.Stat(s.name(indexSuffix))
	return err != nil || vfs.Changed(index).After(l.listedAt(listed))
}

// foreignName returns a name for the foreign bytes of a segment, from which [Log.Resume] restores nothing.
func (l *Log) foreignName(s *segment) string {
	return fmt.Sprintf("%s.0.foreign-%d%s", s.path(), l.dir().now().UnixMilli(), cutSuffix)
}

// setAsideForeignTail empties a foreign last segment while the log loads. Where its own records
// ended is unknown, so they count as a lost tail and not as damage.
func (l *Log) setAsideForeignTail(s *segment) error {
	if !s.foreign() {
		return nil
	}
	if err := l.removeFiles(s.base, indexSuffix, timeIndexSuffix); err != nil {
		return err
	}
	return l.holdTail(s)
}

// confirmLastFingerprint drops the fingerprint of the last segment if its batch is gone, because
// another one will take its place. checkManifest saves that.
func confirmLastFingerprint(s *segment) {
	if f := s.fingerprints(); f.known() && s.fileFingerprint() < hasCRC {
		s.fingerprint.Store(nil)
	}
}
