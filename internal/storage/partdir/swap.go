package partdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
)

// The cleaner and repairs write a segment as *.cleaned, and swap it in by way of *.swap. The comment of
// storage's cleaner type has the states that a crash can leave.

// SwapIn durably replaces segments with the .cleaned files at base, which are durable. It closes the old
// ones, and returns the paths of their files, which wait for their removal.
func (d *Dir) SwapIn(base int64, old []*segment.Segment) (deleted []string, err error) {
	if err := d.renameSegment(base, layout.CleanedSuffix, layout.SwapSuffix); err != nil {
		return nil, err
	}
	// From here on, loading completes the swap.
	if err := d.TrySync(); err != nil {
		return nil, err
	}

	for _, s := range old {
		s.Close()
	}
	if err := d.dropReplacedAborts(base); err != nil {
		return nil, err
	}
	deleted, err = d.markReplaced(old)
	if err != nil {
		return nil, err
	}
	if err := d.renameSegment(base, layout.SwapSuffix, ""); err != nil {
		return nil, err
	}
	return deleted, d.TrySync()
}

// markReplaced renames the sources of a swap for deletion, the first one durably before the others.
// While that is in place, loading abandons a swap that has no batch, and needs them all.
func (d *Dir) markReplaced(old []*segment.Segment) ([]string, error) {
	if len(old) < 2 {
		return d.BeforeSync().MarkDeleted(old...)
	}
	first, err := d.BeforeSync().MarkDeleted(old[0])
	if err != nil {
		return nil, err
	}
	if err := d.TrySync(); err != nil {
		return nil, err
	}
	rest, err := d.BeforeSync().MarkDeleted(old[1:]...)
	return append(first, rest...), err
}

// dropReplacedAborts durably removes the transaction index of the segment that a .swap file replaces. A
// power loss may keep any of the renames that follow, and could leave that index beside the new segment. Its
// aborts would then outlive their markers, and hide their producers' next transactions.
//
// The opposite, a new segment without its index, needs no fsync: the manifest has that index's checksum.
func (d *Dir) dropReplacedAborts(base int64) error {
	err := d.BeforeSync().Remove(layout.OffsetName(base, layout.TxnIndexSuffix))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return d.TrySync()
}

func (d *Dir) renameSegment(base int64, from, to string) error {
	// The offset index is first (see finishTxnIndexSwap) and the log last.
	for _, kind := range []string{layout.IndexSuffix, layout.TxnIndexSuffix, layout.TimeIndexSuffix, layout.LogSuffix} {
		name := layout.OffsetName(base, kind)
		err := d.BeforeSync().Rename(name+from, name+to)
		noAborts := kind == layout.TxnIndexSuffix && errors.Is(err, fs.ErrNotExist)
		if err != nil && !noAborts {
			return err
		}
	}
	return nil
}

// DropCleaned removes the output of an unfinished compaction or repair.
func (d *Dir) DropCleaned() error {
	entries, err := d.List()
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the partition was deleted
	}
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), layout.CleanedSuffix) {
			continue
		}
		if err := d.Lazily().RemoveIfExists(e.Name()); err != nil {
			return fmt.Errorf("remove incomplete compaction output: %w", err)
		}
	}
	return nil
}

// resolveSwap completes or abandons the swap to which a .swap file belongs.
func (s *scan) resolveSwap(name string) error {
	base, isLog := layout.ParseOffsetName(strings.TrimSuffix(name, layout.SwapSuffix), layout.LogSuffix)
	if !isLog {
		s.leftovers = append(s.leftovers, name) // rebuilt, or renamed along with its log
		return nil
	}
	hasOriginal := slices.Contains(s.bases, base)
	// A .cleaned file at or below it shows that the renames to .swap were incomplete.
	incomplete := s.firstCleaned >= 0 && s.firstCleaned <= base
	if incomplete && hasOriginal {
		s.leftovers = append(s.leftovers, name)
		return nil
	}

	end, err := s.dir.endOf(name)
	if err != nil {
		return err
	}
	if end < 0 && hasOriginal {
		s.log.Error("swap file has no valid batch; keeping the original segment", "partition", s.partition.String(), "file", name)
		s.leftovers = append(s.leftovers, name)
		return nil
	}
	return s.finishSwap(base, end)
}

// finishSwap puts the .swap segment with the offsets [base, end) in the place of its sources.
func (s *scan) finishSwap(base, end int64) error {
	entries := s.dir.BeforeSync() // finishTxnIndexSwap syncs
	indexSwap := layout.OffsetName(base, layout.IndexSuffix+layout.SwapSuffix)
	txnIndexIsOld := slices.Contains(s.bases, base) || slices.Contains(s.swaps, indexSwap)
	if txnIndexIsOld {
		// The files that show whose it is are removed next. A killed process may have removed it without an fsync.
		if err := entries.RemoveAt(base, layout.TxnIndexSuffix); err != nil {
			return err
		}
		if err := s.dir.TrySync(); err != nil {
			return err
		}
	}

	kept := s.bases[:0]
	for _, b := range s.bases {
		isSource := b == base || (base < b && b < end)
		if !isSource {
			kept = append(kept, b)
			continue
		}
		s.log.Warn("completing interrupted compaction; replacing segment", "partition", s.partition.String(), "segment", b)
		if err := entries.RemoveSegment(b); err != nil {
			return err
		}
	}
	s.bases = append(kept, base)

	if err := entries.RemoveAt(base, layout.IndexSuffix, layout.TimeIndexSuffix); err != nil { // they are rebuilt
		return err
	}
	if err := s.dir.finishTxnIndexSwap(base); err != nil {
		return err
	}
	name := layout.OffsetName(base, layout.LogSuffix)
	return s.dir.Lazily().Rename(name+layout.SwapSuffix, name) // or the next loading repeats it
}

// finishTxnIndexSwap puts the transaction index of a .swap segment in place: nothing
// rebuilds it, and a repaired segment holds aborted records. As in SwapIn, it is renamed
// only when B.log and B.index.swap are gone, so after a crash B.txnindex belongs to the
// old segment if either exists, and otherwise to the new one.
func (d *Dir) finishTxnIndexSwap(base int64) error {
	name := layout.OffsetName(base, layout.TxnIndexSuffix)
	if err := d.BeforeSync().RemoveAt(base, layout.IndexSuffix+layout.SwapSuffix); err != nil {
		return err
	}
	if err := d.TrySync(); err != nil {
		return err
	}
	if err := d.BeforeSync().Rename(name+layout.SwapSuffix, name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return d.TrySync()
}

// endOf returns the offset after the last whole batch of a file, or -1.
func (d *Dir) endOf(name string) (int64, error) {
	file, err := d.OpenFile(name, os.O_RDONLY)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	size, err := file.Size()
	if err != nil {
		return 0, err
	}
	next := int64(-1)
	sc := segment.Scan(file, 0, size, make([]byte, segment.ScanWindow))
	for {
		ok, err := sc.Step()
		if segment.IsIOError(err) {
			return 0, err
		}
		if err != nil || !ok {
			return next, nil
		}
		next = sc.Header.LastOffset() + 1
	}
}
