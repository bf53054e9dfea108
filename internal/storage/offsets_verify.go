package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"syscall"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

// offsetSumsFile has a digest of the batch offsets of each segment that the cleaner or a
// repair wrote. Neighboring batches do not reveal an offset that moves within a gap.
//
//	0 100 16384 1b2 5f0e3c9a7d41b268    base offset, end offset, bytes; see offsetSum
//	crc32: 4e5f6a7b
//
// A digest counts only if changing a single offset makes the segment match it, and that
// offset is then restored. So a stale file, as Kafka or a crash leaves it, has no effect,
// and it is not fsynced.
const (
	offsetSumsFile = ".barnabas_offsets"
	offsetSumsLine = "%d %d %d %x %x\n"
	// maxColdOffsetCheck is the size up to which a segment's first read waits for the check,
	// which scans all of it. Larger ones are left to the scrubber and the cleaner.
	maxColdOffsetCheck = 16 << 20
)

// offsetSum is a digest of v2 batches. The sum of their base offsets tells how far one has
// moved, and the sum of their hashes which.
type offsetSum struct{ offsets, hashes uint64 }

func (s *offsetSum) add(h record.Batch, pos int64) {
	if h.Magic() >= 2 {
		s.offsets += uint64(h.BaseOffset())
		s.hashes += batchHash(h, pos, h.BaseOffset())
	}
}

// batchHash mixes a batch's CRC, position and base offset with SplitMix64's finalizer.
func batchHash(h record.Batch, pos, base int64) (x uint64) {
	const crcAt = 17
	for _, v := range [...]uint64{uint64(binary.BigEndian.Uint32(h[crcAt:]))<<32 | uint64(pos), uint64(base)} {
		x ^= v
		x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
		x = (x ^ x>>27) * 0x94d049bb133111eb
		x ^= x >> 31
	}
	return x
}

type listedOffsets struct {
	manifestEntry
	offsetSum
}

// offsetSums reads offsetSumsFile. A missing, unreadable or corrupt one lists nothing.
func (l *Log) offsetSums() (all []listedOffsets) {
	data, _ := vfs.ReadFile(l.dir().fs, filepath.Join(l.path(), offsetSumsFile), maxSmallFile)
	text, _ := vfs.VerifyChecksum(data)
	for r := bytes.NewReader(text); ; {
		var e listedOffsets
		if _, err := fmt.Fscanf(r, offsetSumsLine, &e.base, &e.end, &e.size, &e.offsets, &e.hashes); err != nil {
			return all
		}
		all = append(all, e)
	}
}

// saveOffsetSum lists a segment that replaces those in [made.base, end). The caller holds
// maintenance.
func (l *Log) saveOffsetSum(made *segment, end int64) error {
	if made.offsetSum == (offsetSum{}) {
		return nil
	}
	all := slices.DeleteFunc(l.offsetSums(), func(e listedOffsets) bool {
		return e.end <= l.start.Load() || e.base < end && e.end > made.base
	})
	var data []byte
	for _, e := range append(all, listedOffsets{manifestEntry{made.base, end, made.size.Load()}, made.offsetSum}) {
		data = fmt.Appendf(data, offsetSumsLine, e.base, e.end, e.size, e.offsets, e.hashes)
	}
	err := vfs.WriteFile(l.dir().fs, filepath.Join(l.path(), offsetSumsFile), vfs.AppendChecksum(data), 0o644)
	if err == nil || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return nil
	}
	l.dir().fail(err)
	return err
}

// movedBatch returns the position and the right base offset of the one batch that keeps a
// segment file from matching its digest. found is the file's digest, or zero if the caller
// has not computed it. Other faults of the file are left to the verifier.
func (l *Log) movedBatch(file io.ReaderAt, e manifestEntry, found offsetSum) (pos, base int64, ok bool) {
	if l.cleaned.Load() < 0 && !l.config.Load().Compact {
		return 0, 0, false
	}
	all := l.offsetSums()
	i := slices.IndexFunc(all, func(o listedOffsets) bool { return o.manifestEntry == e })
	if i < 0 {
		return 0, 0, false
	}
	window := scanBuffers.Get().(*[]byte)
	defer scanBuffers.Put(window)
	each := func(f func(h record.Batch, at int64)) {
		for sc := scan(file, 0, e.size, *window); ; {
			if more, err := sc.step(); !more || err != nil {
				return
			}
			f(sc.header, sc.pos)
		}
	}
	if found == (offsetSum{}) {
		each(found.add)
	}
	if moved := int64(found.offsets - all[i].offsets); moved != 0 {
		each(func(h record.Batch, at int64) {
			if b := h.BaseOffset(); h.Magic() >= 2 && found.hashes-batchHash(h, at, b)+batchHash(h, at, b-moved) == all[i].hashes {
				pos, base, ok = at, b-moved, true
			}
		})
	}
	return pos, base, ok
}

// checkColdOffsets fails if an offset of an inactive segment has moved, so that the
// reader has the segment inspected.
func (l *Log) checkColdOffsets(s *segment, end int64) error {
	if s.offsetsChecked.Load() || s.size.Load() > maxColdOffsetCheck {
		return nil
	}
	ref, err := s.file.acquire()
	if err != nil {
		return stale(err)
	}
	defer ref.release()
	if pos, _, ok := l.movedBatch(ref.file, manifestEntry{s.base, end, s.size.Load()}, offsetSum{}); ok {
		return s.corrupt(-1, pos, errOrder)
	}
	s.offsetsChecked.Store(true)
	return nil
}

// restoreMoved restores the offset of a moved batch in an inactive segment. The caller holds
// maintenance.
func (l *Log) restoreMoved(s *segment, end int64) error {
	defer s.offsetsChecked.Store(true)
	ref, err := s.file.acquire()
	if err != nil {
		return nil // findDamage reports it
	}
	defer ref.release()
	pos, base, ok := l.movedBatch(ref.file, manifestEntry{s.base, end, s.size.Load()}, offsetSum{})
	if !ok {
		return nil
	}
	d := l.dir()
	info, err := d.fs.Stat(s.path())
	if err != nil {
		return nil // likewise
	}
	if err := l.restoreAt(s, ref, pos, base, make([]byte, scanWindow)); err != errRestored {
		return err
	}
	l.changes.Add(1) // a move, scrub or compaction in progress may have read the wrong offset
	d.damage.detected.Add(1)
	d.damage.repaired.Add(1)
	// Retention may depend on the time, and the indexes may have been rebuilt from the wrong offset.
	if err := errors.Join(d.fs.SetModTime(s.path(), info.ModTime()), d.syncFile(ref.file)); err != nil {
		return err
	}
	if err := s.rebuildIndexes(); err != errStale {
		return err
	}
	return nil
}
