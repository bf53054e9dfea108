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
// If changing a single offset makes the bytes match their digest, that offset is restored.
// Gaps in bytes that match none are compared with the peers (headers_doubt.go). So a stale
// file, as Kafka or a crash leaves it, costs only that comparison.
const (
	offsetSumsFile = ".barnabas_offsets"
	offsetSumsLine = "%d %d %d %x %x\n"
	// offsetSumSpan is the size at which a digest ends. A first read waits for the scan of one.
	offsetSumSpan = 16 << 20
)

// offsetSum is a digest of the v2 batches in the bytes [from, to) of a segment. The sum of
// their base offsets tells how far one has moved, and the sum of their hashes which. An empty
// one has the offset of the next batch, and marks the end of a log that was truncated in a gap.
type offsetSum struct {
	from, to        int64
	offsets, hashes uint64
}

func (s *offsetSum) add(h record.Batch, size int64) {
	if h.Magic() >= 2 {
		s.offsets += uint64(h.BaseOffset())
		s.hashes += batchHash(h, s.to, h.BaseOffset())
	}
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
			if b := h.BaseOffset(); h.Magic() >= 2 && found.hashes-batchHash(h, sc.pos, b)+batchHash(h, sc.pos, b-by) == s.hashes {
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

// readOffsetSums reads offsetSumsFile. A missing, unreadable or corrupt one lists nothing.
func (l *Log) readOffsetSums() map[int64]offsetSums {
	all := map[int64]offsetSums{}
	if !l.hasOffsetSums.Load() {
		return all
	}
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
	return l.readOffsetSums()[s.base].then(appended)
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
	all := l.readOffsetSums()
	for base, sums := range appended {
		all[base] = all[base].then(sums)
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
	if !l.doubts.empty() {
		if err := l.saveTxnSums(); err != nil {
			return err
		}
	}
	return l.saveOffsetSums(func(all map[int64]offsetSums) { all[s.base] = sums })
}

// truncateOffsetSums follows the truncation of the log at the offset end, in s. The caller
// holds maintenance and has blocked appends.
func (l *Log) truncateOffsetSums(s *segment, end int64) error {
	l.doubts.setTail(offsetRange{}, false)
	size := s.size.Load()
	_, contiguous, _ := s.locate(end-1, size)
	inGap := end > s.base && !contiguous
	l.mu.Lock()
	s.appended, s.gapped = s.appended.upTo(size), s.gapped || inGap
	l.mu.Unlock()
	if !inGap && !l.hasOffsetSums.Load() {
		return nil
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
	last          offsetRange   // of the last batch, if it is of format v2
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
	gap := h.Magic() >= 2 && h.BaseOffset() > a.next
	if gap {
		a.markLast()
	}
	a.found.add(h, pos, size, split || a.bound < len(a.listed) && a.listed[a.bound].from == pos)
	if len(a.gaps) < len(a.found) {
		a.gaps = append(a.gaps, offsetRange{})
	}
	if a.last, a.next = (offsetRange{}), h.NextOffset(); h.Magic() >= 2 {
		a.last = offsetRange{h.BaseOffset(), a.next}
	}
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

// moved returns the position of a batch that a digest can restore.
func (a *offsetAudit) moved(file io.ReaderAt) (pos int64, ok bool) {
	for _, s := range a.listed {
		if slices.ContainsFunc(a.found, func(f offsetSum) bool { return f.from == s.from && f.to == s.to && f != s }) {
			if _, moved := s.check(file); moved.size > 0 {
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

// restoreMoved restores the offsets of moved batches in the bytes of a segment from a position
// on, and returns how many. The caller holds maintenance.
func (l *Log) restoreMoved(s *segment, sums offsetSums, from int64) (n int, err error) {
	if len(sums) == 0 {
		return 0, nil
	}
	ref, err := s.file.acquire()
	if err != nil {
		return 0, nil // the caller's scan reports it
	}
	defer ref.release()
	for _, sum := range sums.upTo(s.size.Load()) {
		if sum.to <= from {
			continue
		}
		_, moved := sum.check(ref.file)
		if moved.size == 0 {
			continue
		}
		err := l.keepingModTime(s, func() error {
			if err := l.restoreAt(s, ref, moved.pos, moved.base, make([]byte, scanWindow)); err != errRestored {
				return err
			}
			n++
			l.doubt(offsetRange{moved.base, moved.last + 1}) // a stale digest can fit a batch that was written twice
			return nil
		})
		if err != nil {
			return n, err
		}
	}
	l.dir().damage.detected.Add(int64(n))
	l.dir().damage.repaired.Add(int64(n))
	return n, nil
}

// keepingModTime makes a write in place durable. Retention may depend on the file's time.
func (l *Log) keepingModTime(s *segment, write func() error) error {
	d := l.dir()
	info, err := d.fs.Stat(s.path())
	if err != nil {
		return nil // the file is gone, which a read or scrub reports
	}
	if err := write(); err != nil {
		return err
	}
	return errors.Join(d.fs.SetModTime(s.path(), info.ModTime()), l.syncSegment(s))
}

// restoreOffsets is restoreMoved for all of a segment of a loaded log. It seals the segment
// if it restores an offset, because the indexes may have been built from the wrong one.
func (l *Log) restoreOffsets(s *segment) error {
	defer s.unchecked.Store(new(offsetSums))
	n, err := l.restoreMoved(s, l.offsetSumsOf(s), 0)
	if n == 0 || err != nil {
		return err
	}
	l.changes.Add(1) // a move, scrub or compaction in progress may have read the wrong offset
	if err := l.seal(s); err != nil {
		return err
	}
	if err := s.rebuildIndexes(); err != errStale {
		return err
	}
	return nil
}
