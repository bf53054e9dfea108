package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

// offsetSumsFile has digests of the batch offsets of the segments with gaps. Neighboring
// batches do not reveal an offset that moves within a gap.
//
//	0 0 16384 1b2 5f0e3c9a7d41b268    base offset of the segment; see offsetSum
//	crc32: 4e5f6a7b
//
// If changing a single offset makes the bytes match their digest, that offset is restored
// (offsets_restore.go). Gaps in bytes that match none are compared with the peers
// (headers_doubt.go). So a stale file, as Kafka or a crash leaves it, costs only that comparison.
const (
	offsetSumsFile = ".barnabas_offsets"
	offsetSumsLine = "%d %d %d %x %x\n"
	// offsetSumSpan is the size at which a digest ends. A first read waits for the scan of one.
	offsetSumSpan = 16 << 20
)

// offsetSum is a digest of the batches in the bytes [from, to) of a segment. The sum of
// their base offsets tells how far one has moved, and the sum of their hashes which. An empty
// one has the offset of the next batch. It marks the end of an inactive segment, or of a log that
// was truncated in a gap.
//
// The header of a message before v2 has its last offset. So a compressed one counts as following
// a gap, unless it wraps a single message.
type offsetSum struct {
	from, to        int64
	offsets, hashes uint64
}

func (s *offsetSum) add(h record.Batch, size int64) {
	s.offsets += uint64(h.BaseOffset())
	s.hashes += batchHash(h, s.to, h.BaseOffset())
	s.to += size
}

// batchHash mixes a batch's CRC, position and base offset with SplitMix64's finalizer.
func batchHash(h record.Batch, pos, base int64) (x uint64) {
	for _, v := range [...]uint64{uint64(h.CRC())<<32 | uint64(pos), uint64(base)} {
		x ^= v
		x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
		x = (x ^ x>>27) * 0x94d049bb133111eb
		x ^= x >> 31
	}
	return x
}

// each calls f for the batches in the digest's bytes. Faults of the file are left to the verifier.
func (s offsetSum) each(file io.ReaderAt, f func(*scanner)) {
	window := scanBuffers.Get().(*[]byte)
	defer scanBuffers.Put(window)
	for sc := scan(file, s.from, s.to, *window); ; f(&sc) {
		if more, err := sc.step(); !more || err != nil {
			return
		}
	}
}

// check reports whether a file matches the digest. Otherwise moved is the one batch that keeps
// it from doing so, with its right offsets, or has the size 0.
func (s offsetSum) check(file io.ReaderAt) (matches bool, moved place) {
	found := offsetSum{from: s.from, to: s.from}
	s.each(file, func(sc *scanner) { found.add(sc.header, sc.size) })
	if by := int64(found.offsets - s.offsets); by != 0 && found.to == s.to {
		s.each(file, func(sc *scanner) {
			h := sc.header
			if b := h.BaseOffset(); found.hashes-batchHash(h, sc.pos, b)+batchHash(h, sc.pos, b-by) == s.hashes {
				moved = place{sc.pos, sc.size, b - by, h.LastOffset() - by}
			}
		})
	}
	return found == s, moved
}

// offsetSums are digests of one segment, in the order of their positions.
type offsetSums []offsetSum

// add adds the batch at a position. With split it begins a new digest.
func (all *offsetSums) add(h record.Batch, pos, size int64, split bool) {
	if n := len(*all); n == 0 || split || (*all)[n-1].to != pos || pos-(*all)[n-1].from >= offsetSumSpan {
		*all = append(*all, offsetSum{from: pos, to: pos})
	}
	(*all)[len(*all)-1].add(h, size)
}

// upTo returns the digests within the first size bytes.
func (all offsetSums) upTo(size int64) offsetSums {
	return slices.DeleteFunc(slices.Clone(all), func(s offsetSum) bool { return s.to > size })
}

// then returns the digests with those of later appends.
func (all offsetSums) then(later offsetSums) offsetSums {
	for _, s := range later {
		all = all.upTo(s.from)
		if n := len(all) - 1; n >= 0 && all[n].from < all[n].to && all[n].to == s.from && s.to-all[n].from <= offsetSumSpan {
			all[n] = offsetSum{all[n].from, s.to, all[n].offsets + s.offsets, all[n].hashes + s.hashes}
		} else {
			all = append(all, s)
		}
	}
	return all
}

// savedOffsetSums is the content of offsetSumsFile, which the cleaner and the scrubber need for each
// segment. It is immutable, and has no map until the file is read.
type savedOffsetSums struct{ byBase map[int64]offsetSums }

// forgetOffsetSums has the file read again. The new pointer keeps a read in progress from being kept.
func (l *Log) forgetOffsetSums() {
	if l.hasOffsetSums.Load() {
		l.savedSums.Store(new(savedOffsetSums))
	}
}

// readOffsetSums returns the content of offsetSumsFile, which the caller must not change.
func (l *Log) readOffsetSums() map[int64]offsetSums {
	if !l.hasOffsetSums.Load() {
		return nil
	}
	saved := l.savedSums.Load()
	if saved != nil && saved.byBase != nil {
		return saved.byBase
	}
	all := l.parseOffsetSums()
	if len(all) > 0 { // a read error may pass
		l.savedSums.CompareAndSwap(saved, &savedOffsetSums{all})
	}
	return all
}

// parseOffsetSums reads offsetSumsFile. A missing, unreadable or corrupt one lists nothing.
func (l *Log) parseOffsetSums() map[int64]offsetSums {
	all := map[int64]offsetSums{}
	data, _ := vfs.ReadFile(l.dir().fs, filepath.Join(l.path(), offsetSumsFile), maxSmallFile)
	text, _ := vfs.VerifyChecksum(data)
	for r := bytes.NewReader(text); ; {
		var base int64
		var s offsetSum
		if _, err := fmt.Fscanf(r, offsetSumsLine, &base, &s.from, &s.to, &s.offsets, &s.hashes); err != nil {
			return all
		}
		all[base] = append(all[base], s)
	}
}

// offsetSumsOf returns a segment's digests, with those that are not saved yet.
func (l *Log) offsetSumsOf(s *segment) offsetSums {
	var appended offsetSums
	if l.mu.Lock(); s.gapped {
		appended = slices.Clone(s.appended)
	}
	l.mu.Unlock()
	return slices.Clone(l.readOffsetSums()[s.base]).then(appended)
}

// saveOffsetSums saves the digests of appends to segments with gaps, and lets change, if it
// is not nil, edit the digests by base offset. The caller holds maintenance.
func (l *Log) saveOffsetSums(change func(map[int64]offsetSums)) error {
	var appended map[int64]offsetSums
	l.mu.Lock()
	segs := *l.segments.Load()
	for _, s := range segs {
		if s.gapped && len(s.appended) > 0 {
			if appended == nil {
				appended = map[int64]offsetSums{}
			}
			appended[s.base], s.appended = s.appended, nil
		}
	}
	l.mu.Unlock()
	if change == nil && appended == nil {
		return nil
	}
	saved, all := l.readOffsetSums(), make(map[int64]offsetSums, len(segs))
	for i, s := range segs {
		if sums := saved[s.base]; sums != nil {
			all[s.base] = slices.Clone(sums)
		}
		if sums := appended[s.base]; sums != nil {
			if all[s.base] = all[s.base].then(sums); i+1 < len(segs) {
				all[s.base] = all[s.base].endingAt(s.size.Load(), segs[i+1].base)
			}
		}
	}
	if change != nil {
		change(all)
	}
	var data []byte
	for _, s := range segs {
		for _, sum := range all[s.base] {
			data = fmt.Appendf(data, offsetSumsLine, s.base, sum.from, sum.to, sum.offsets, sum.hashes)
		}
	}
	if len(data) == 0 && !l.hasOffsetSums.Load() {
		return nil
	}
	// Readers hold no lock, so the file is replaced.
	err := vfs.ReplaceFile(l.dir().fs, filepath.Join(l.path(), offsetSumsFile), vfs.AppendChecksum(data), 0o644, false)
	switch {
	case err == nil:
		l.savedSums.Store(&savedOffsetSums{all})
		l.hasOffsetSums.Store(true)
	case errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT):
		return nil
	default:
		l.dir().fail(err)
	}
	return err
}

// replaceOffsetSums lists new digests for a segment. They may cover wrong offsets, so the
// doubts are saved first. The caller holds maintenance.
func (l *Log) replaceOffsetSums(s *segment, sums offsetSums) error {
	if !l.doubts.empty() || len(l.doubts.gaps.all()) > 0 {
		if err := l.saveTxnSums(); err != nil {
			return err
		}
	}
	if s != l.active() {
		sums = sums.endingAt(s.size.Load(), l.endOfSegment(s))
	}
	return l.saveOffsetSums(func(all map[int64]offsetSums) { all[s.base] = sums })
}

// truncateOffsetSums follows the truncation of the log at the offset end, in s. The caller
// holds maintenance and has blocked appends.
func (l *Log) truncateOffsetSums(s *segment, end int64) error {
	l.doubts.setTail(offsetRange{}, false)
	l.doubts.truncateReplaced(end)
	size := s.size.Load()
	_, contiguous, _ := s.locate(end-1, size)
	inGap := end > s.base && !contiguous
	l.mu.Lock()
	s.appended, s.gapped = s.appended.upTo(size), s.gapped || inGap
	l.mu.Unlock()
	if !inGap && !l.hasOffsetSums.Load() {
		return nil
	}
	if err := l.dropLostOffsetSums(); err != nil {
		return err
	}
	err := l.saveOffsetSums(func(all map[int64]offsetSums) {
		all[s.base] = slices.DeleteFunc(all[s.base], func(sum offsetSum) bool { return sum.to > size || sum.from == size })
		if inGap {
			all[s.base] = append(all[s.base], offsetSum{from: size, to: size, offsets: uint64(end)})
		}
	})
	l.gapUnsynced = l.gapUnsynced || inGap
	return err
}

// syncOffsetSums makes the digest of a gap at the log end durable along with the batch
// after it; see Log.doubtTail. The caller holds maintenance, and syncs the directory next.
func (l *Log) syncOffsetSums() error {
	if !l.gapUnsynced || !l.hasOffsetSums.Load() {
		return nil
	}
	l.gapUnsynced = false
	l.entriesUnsynced.Store(true)
	if err := l.syncNamed(offsetSumsFile); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// offsetAudit compares the batches of a segment with its listed digests.
type offsetAudit struct {
	listed, found offsetSums    // with the same bounds
	gaps          []offsetRange // for each of found, the offsets of its batches next to a gap
	bound         int           // the first of listed that may end after the last batch
	last          offsetRange   // of the last batch
	next          int64         // the offset after it
}

func newOffsetAudit(base int64, listed offsetSums) *offsetAudit {
	return &offsetAudit{listed: listed, next: base}
}

func (a *offsetAudit) add(h record.Batch, pos, size int64) {
	split := false
	for ; a.bound < len(a.listed) && a.listed[a.bound].to <= pos; a.bound++ {
		split = true
	}
	gap := h.BaseOffset() > a.next
	if gap {
		a.markLast()
	}
	a.found.add(h, pos, size, split || a.bound < len(a.listed) && a.listed[a.bound].from == pos)
	if len(a.gaps) < len(a.found) {
		a.gaps = append(a.gaps, offsetRange{})
	}
	a.last, a.next = offsetRange{h.BaseOffset(), h.NextOffset()}, h.NextOffset()
	if gap {
		a.markLast()
	}
}

func (a *offsetAudit) markLast() {
	if n := len(a.gaps) - 1; n >= 0 {
		a.gaps[n] = a.gaps[n].hull(a.last)
	}
}

// finish returns the offsets next to gaps that no digest confirms. The segment ends at end.
func (a *offsetAudit) finish(end int64) (doubts []offsetRange) {
	if a.next < end {
		a.markLast()
	}
	for i, s := range a.found {
		if !a.gaps[i].empty() && !slices.Contains(a.listed, s) {
			doubts = append(doubts, a.gaps[i])
		}
	}
	return doubts
}

// hasGaps reports, after finish, whether the segment needs digests.
func (a *offsetAudit) hasGaps() bool {
	return slices.ContainsFunc(a.gaps, func(r offsetRange) bool { return !r.empty() })
}

// moved returns the position of a batch that a digest can restore. The segment has a size, and
// ends at the offset end.
func (a *offsetAudit) moved(file io.ReaderAt, size, end int64) (pos int64, ok bool) {
	for _, s := range a.listed {
		if slices.ContainsFunc(a.found, func(f offsetSum) bool { return f.from == s.from && f.to == s.to && f != s }) {
			if moved, _, ok := a.listed.restorable(s, file, size, segmentEnd{end, true}); ok {
				return moved.pos, true
			}
		}
	}
	return 0, false
}

// checkColdOffsets fails if an offset in or near the bytes [from, stop] of a segment has moved,
// so that the reader has the segment inspected. Each digest is checked once.
func (l *Log) checkColdOffsets(s *segment, from, stop int64) error {
	if !l.hasOffsetSums.Load() {
		return nil
	}
	if s.unchecked.Load() == nil {
		sums := l.readOffsetSums()[s.base].upTo(s.size.Load())
		s.unchecked.CompareAndSwap(nil, &sums)
	}
	for {
		sums := s.unchecked.Load()
		i := slices.IndexFunc(*sums, func(sum offsetSum) bool { return sum.from <= stop && sum.to >= from })
		if i < 0 {
			return nil
		}
		ref, err := s.file.acquire()
		if err != nil {
			return stale(err)
		}
		_, moved := (*sums)[i].check(ref.file)
		if ref.release(); moved.size > 0 {
			return s.corrupt(-1, moved.pos, errOrder)
		}
		rest := slices.Concat((*sums)[:i], (*sums)[i+1:])
		s.unchecked.CompareAndSwap(sums, &rest)
	}
}
