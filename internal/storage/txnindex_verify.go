package storage

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"
	"syscall"

	"barnabas/internal/storage/txnindex"
	"barnabas/internal/sys/vfs"
)

// txnSumsFile has the checksums of the transaction indexes, which have none themselves
// and whose absence otherwise means that a segment has no aborts:
//
//	-2 1 6a7b8c9d          the log start offset, if it is above the first segment; see startSum
//	-1 3 8c9d0e1f          leader-epoch-checkpoint, if it has several entries; see epochs.checksum
//	100 2 0a1b2c3d         base offset, entries, their CRC-32C
//	doubt: 99 101 false    see doubtLine
//	suspect: 100 101       see suspectLine
//	replaced: 3 0          see replacedLine
//	crc32: 4e5f6a7b
//
// An index that does not begin with the listed entries is rebuilt from the log. So a
// stale file, as Kafka or a crash leaves it, costs only a rebuild, and it is fsynced only
// while it names a suspect batch.
const (
	txnSumsFile = ".barnabas_checksums"
	startBase   = -2
	epochsBase  = -1
	txnSumsLine = "%d %d %08x\n"
)

var errTxnSum = fmt.Errorf("%w: it is missing or fails its checksum", txnindex.ErrMalformed)

// txnSum is the checksum of the first entries of a transaction index.
type txnSum struct {
	entries int
	crc     uint32
}

// matches reports whether an index file begins with the entries.
func (s txnSum) matches(data []byte) bool {
	n := s.entries * txnindex.EntrySize
	return n <= len(data) && crc32.Checksum(data[:n], castagnoli) == s.crc
}

// checksum returns the checksum of the saved entries. If those may be incomplete, because
// they were rebuilt from a damaged segment, it is still that of the lost file.
func (x *txnIndex) checksum(damaged bool) txnSum {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.mu.loaded || x.mu.saved < 0 || damaged && x.mu.lost {
		return x.mu.listed
	}
	if sum := x.mu.sum; sum.entries < x.mu.saved {
		x.mu.sum = txnSum{x.mu.saved, crc32.Update(sum.crc, castagnoli, txnindex.Append(nil, x.mu.all[sum.entries:x.mu.saved]))}
	}
	x.mu.listed = x.mu.sum
	return x.mu.sum
}

// wasLost reports whether the file was missing or corrupt, although it had entries.
func (x *txnIndex) wasLost() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.mu.lost
}

// loadTxnSums reads txnSumsFile while the log loads.
func (l *Log) loadTxnSums() (map[int64]txnSum, error) {
	data, err := vfs.ReadFile(l.dir().fs, filepath.Join(l.path(), txnSumsFile), maxSmallFile)
	if err != nil {
		return nil, err
	}
	info, err := l.dir().fs.Stat(filepath.Join(l.path(), txnSumsFile))
	if err != nil {
		return nil, err
	}
	l.txnSums, l.txnSumsAt = data, vfs.Changed(info)
	text, _ := vfs.VerifyChecksum(data) // nothing, if it is corrupt
	if i := bytes.Index(text, []byte("doubt:")); i >= 0 {
		l.loadDoubts(bytes.NewReader(text[i:]))
	}
	if i := bytes.Index(text, []byte("suspect:")); i >= 0 {
		l.loadSuspect(bytes.NewReader(text[i:]))
	}
	if i := bytes.Index(text, []byte("replaced:")); i >= 0 {
		l.doubts.loadReplaced(bytes.NewReader(text[i:]))
	}
	if i := bytes.Index(text, []byte("corrected:")); i >= 0 {
		l.loadCorrected(bytes.NewReader(text[i:]))
	}
	l.loadGapDoubts(text)
	return parseTxnSums(text), nil
}

func parseTxnSums(text []byte) map[int64]txnSum {
	sums := map[int64]txnSum{}
	for r := bytes.NewReader(text); ; {
		var base int64
		var sum txnSum
		if _, err := fmt.Fscanf(r, txnSumsLine, &base, &sum.entries, &sum.crc); err != nil || sum.entries < 0 || sum.entries > txnindex.MaxSize {
			return sums
		}
		sums[base] = sum
	}
}

// saveTxnSums writes txnSumsFile if it has changed. The caller holds maintenance.
func (l *Log) saveTxnSums() error {
	var data []byte
	if l.startRaised.Load() {
		sum := startSum(l.start.Load())
		data = fmt.Appendf(data, txnSumsLine, startBase, sum.entries, sum.crc)
	}
	if sum := l.epochs.checksum(); sum.entries > 0 && sum != firstEpochOnly && !l.savedEpochsRefuted() {
		data = fmt.Appendf(data, txnSumsLine, epochsBase, sum.entries, sum.crc)
	}
	for _, s := range *l.segments.Load() {
		if sum := s.txns.checksum(s.damage.Load() != nil); sum.entries > 0 {
			data = fmt.Appendf(data, txnSumsLine, s.base, sum.entries, sum.crc)
		}
	}
	return l.writeTxnSums(data)
}

// writeTxnSums writes the lines of checksums and the doubts, if they have changed.
func (l *Log) writeTxnSums(data []byte) error {
	if data = l.appendDoubts(data); len(data) > 0 {
		data = vfs.AppendChecksum(data)
	}
	if bytes.Equal(data, l.txnSums) {
		return nil
	}
	var err error
	if name := filepath.Join(l.path(), txnSumsFile); l.HasSuspect() { // nothing else shows it after the next checkpoint
		err = vfs.WriteFileAtomic(l.dir().fs, name, data, 0o644, true)
	} else {
		err = vfs.WriteFile(l.dir().fs, name, data, 0o644)
	}
	switch {
	case err == nil:
		l.txnSums = data
	case errors.Is(err, syscall.ENOSPC):
		return nil
	default:
		l.dir().fail(err)
	}
	return err
}

// expectTxns gives segments the checksums that their transaction indexes must have.
func expectTxns(segs []*segment, sums map[int64]txnSum) {
	for _, s := range segs {
		s.txns.mu.Lock()
		s.txns.mu.listed = sums[s.base]
		s.txns.mu.Unlock()
	}
}

// changedSinceTxnSums reports whether a segment is newer than the checksums that loading
// found, as it is after Kafka has compacted or truncated it. The caller holds maintenance.
func (l *Log) changedSinceTxnSums(s *segment) bool {
	info, err := l.dir().fs.Stat(s.path())
	return err == nil && vfs.Changed(info).After(l.txnSumsAt)
}

// compactedTxns reports whether a segment's index file is as another broker's cleaner may have left
// it: it has all entries that the batches give. The files' times do not show that once the stale
// checksum was saved again, or the log was copied.
func (l *Log) compactedTxns(s *segment, replayed []txnindex.Entry) bool {
	if !l.mayHaveCleaner() || s.damage.Load() != nil {
		return false
	}
	data, err := l.readIfPresent(offsetName(s.base, txnIndexSuffix), txnindex.MaxSize)
	stored, malformed := txnindex.Parse(data)
	return err == nil && malformed == nil && !slices.ContainsFunc(replayed, func(t txnindex.Entry) bool {
		i, ok := slices.BinarySearchFunc(stored, t.Last, func(e txnindex.Entry, last int64) int { return cmp.Compare(e.Last, last) })
		return !ok || stored[i].ProducerID != t.ProducerID || stored[i].First > t.First // its first records may be gone
	})
}

// unchecked reports whether the file had entries that no checksum covers.
func (x *txnIndex) unchecked() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return !x.mu.lost && x.mu.saved > x.mu.listed.entries
}

// verifyActiveTxns compares the active segment's transaction index with its batches while the log
// loads, unless a checksum covers it: the next checkpoint saves one of whatever it holds. Only
// intact batches overrule it. The log ends at end.
func (l *Log) verifyActiveTxns(segs []*segment, end int64) error {
	last := len(segs) - 1
	s := segs[last]
	if !s.txns.unchecked() {
		return nil
	}
	stored := s.txns.with(nil)
	all, from, err := l.replayTxns(segs, last)
	if err != nil || slices.Equal(all, stored) {
		return err
	}
	for i := max(floorSegment(segs, from), 0); i <= last; i++ {
		upTo := end
		if i < last {
			upTo = segs[i+1].base
		}
		if d, err := l.findDamage(segs[i], segs[i].size.Load(), upTo); d != nil || err != nil {
			return nil // readers and the scrubber report it
		}
	}
	// A Kafka follower takes the last stable offset after a whole append, so it may differ anyway.
	if !slices.EqualFunc(all, stored, func(a, b txnindex.Entry) bool { a.LastStable = b.LastStable; return a == b }) {
		l.dir().log.Warn("transaction index disagrees with the log; rebuilding it", "file", s.txns.path())
	}
	s.txns.replace(all)
	return l.flushTxns(segs[last:])
}
