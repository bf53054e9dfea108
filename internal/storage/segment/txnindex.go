package segment

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/txnindex"
	"barnabas/internal/sys/vfs"
)

// TxnIndex is a segment's transaction index, held in memory because it is small. Its mutex is a leaf.
type TxnIndex struct {
	at *location
	mu struct {
		sync.Mutex
		loaded bool
		lost   bool // see WasLost
		all    []txnindex.Entry
		saved  int // entries in the file; -1 if it must be rewritten

		listed manifest.Checksum // in the manifest
		sum    manifest.Checksum // of a prefix of the saved entries
	}
}

func (x *TxnIndex) Path() string { return x.at.Name(layout.TxnIndexSuffix) }

// Load reads the file once. It returns txnindex.ErrMalformed if it is corrupt; see Log.loadTxns.
func (x *TxnIndex) Load(fsys vfs.FS) error {
	x.mu.Lock()
	loaded, listed := x.mu.loaded, x.mu.listed
	x.mu.Unlock()
	if loaded {
		return nil
	}

	data, err := vfs.ReadFile(fsys, x.Path(), txnindex.MaxSize)
	if errors.Is(err, fs.ErrNotExist) { // no aborts, or the directory is gone
		_, err = fsys.Stat(filepath.Dir(x.Path()))
	}
	if errors.Is(err, vfs.ErrTooLong) {
		err = fmt.Errorf("%w: %w", txnindex.ErrMalformed, err)
	}
	if err != nil {
		return err
	}

	all, err := txnindex.Parse(data)
	if err == nil && !HasChecksum(data, listed) {
		err = fmt.Errorf("%w: it is missing or fails its checksum", txnindex.ErrMalformed)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", x.Path(), err)
	}

	// The file was read without the lock. Another call may have loaded it since, and Add may have appended entries.
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.mu.loaded {
		x.mu.loaded, x.mu.all, x.mu.saved = true, append(all, x.mu.all...), len(all)
	}
	return nil
}

// Replace sets rebuilt entries; the next flush rewrites the file.
func (x *TxnIndex) Replace(all []txnindex.Entry) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.mu.loaded, x.mu.all, x.mu.saved, x.mu.lost = true, all, -1, true
}

// Reset empties the index of a new segment, and marks it as loaded so that Load reads no file.
func (x *TxnIndex) Reset() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.mu.loaded, x.mu.all, x.mu.saved = true, nil, 0
}

func (x *TxnIndex) Add(t txnindex.Entry) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.mu.all = append(x.mu.all, t)
}

// Merge adds the entries whose marker the index lacks. For the others it keeps the lower
// last stable offset and, if the entry is exact, the lower first offset.
func (x *TxnIndex) Merge(more []txnindex.Entry, exact func(txnindex.Entry) bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	all := slices.Clone(x.mu.all) // flush reads the old slice without the lock
	for _, t := range more {
		i, ok := slices.BinarySearchFunc(all, t.Last, func(e txnindex.Entry, last int64) int { return cmp.Compare(e.Last, last) })
		if !ok {
			all = slices.Insert(all, i, t)
			continue
		}
		all[i].LastStable = min(all[i].LastStable, t.LastStable)
		if exact(t) {
			all[i].First = min(all[i].First, t.First)
		}
	}
	if !slices.Equal(all, x.mu.all) {
		x.mu.all, x.mu.saved = all, -1
	}
}

// Has reports whether the index has an entry that ends at or after the offset last. Entries are added in
// order, so a replay takes that to mean that the abort at last is already indexed.
func (x *TxnIndex) Has(last int64) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	n := len(x.mu.all)
	return n > 0 && x.mu.all[n-1].Last >= last
}

// Truncate drops the transactions that end at or beyond offset.
func (x *TxnIndex) Truncate(offset int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	n := len(x.mu.all)
	for n > 0 && x.mu.all[n-1].Last >= offset {
		n--
	}
	if n < len(x.mu.all) {
		x.mu.all, x.mu.saved = x.mu.all[:n:n], -1
	}
}

// Collect appends the aborted transactions that begin below upTo and whose marker is at or after from.
// It reports whether later segments can be skipped (Kafka's TxnIndexSearchResult).
func (x *TxnIndex) Collect(out []AbortedTxn, from, upTo int64) ([]AbortedTxn, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	first, _ := slices.BinarySearchFunc(x.mu.all, from, func(e txnindex.Entry, last int64) int { return cmp.Compare(e.Last, last) })
	for _, t := range x.mu.all[first:] {
		if t.First < upTo {
			out = append(out, AbortedTxn{t.ProducerID, t.First})
		}
		if t.LastStable >= upTo {
			return out, true
		}
	}
	return out, false
}

// Flush writes and fsyncs the unsaved entries of a loaded index. made reports that the file may be new.
func (x *TxnIndex) Flush(fsync func(vfs.File) error) (made bool, err error) {
	x.mu.Lock()
	all, saved := x.mu.all, x.mu.saved
	dirty := x.mu.loaded && len(all) != saved
	x.mu.Unlock()
	if !dirty {
		return false, nil
	}

	f, err := x.at.Home.Load().Volume.Cache.Fs.OpenFile(x.Path(), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return false, err
	}
	from := max(saved, 0)
	_, err = f.WriteAt(txnindex.Append(nil, all[from:]), int64(from*txnindex.EntrySize))
	if err == nil && saved < 0 { // after the write, so that retained entries are never missing
		err = f.Truncate(int64(len(all) * txnindex.EntrySize))
	}
	if err == nil {
		err = fsync(f)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return false, err
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	if x.mu.saved = len(all); saved < 0 {
		x.mu.sum = manifest.Checksum{}
	}
	return saved <= 0, nil
}

// HasChecksum reports whether the content of an index file begins with the entries that a checksum
// covers. Without this check, a lost file would look like a segment that has no aborts.
func HasChecksum(data []byte, sum manifest.Checksum) bool {
	n := sum.Entries * txnindex.EntrySize
	return n <= len(data) && crc32.Checksum(data[:n], Castagnoli) == sum.CRC
}

// checksum returns the checksum of the saved entries, for the manifest, and notes it as listed. It
// keeps the listed one while the index is not loaded or awaits a rewrite. It also does so if the
// entries were rebuilt and the segment is damaged, because they may then be incomplete.
func (x *TxnIndex) checksum(damaged bool) manifest.Checksum {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.mu.loaded || x.mu.saved < 0 || damaged && x.mu.lost {
		return x.mu.listed
	}
	if sum := x.mu.sum; sum.Entries < x.mu.saved {
		added := txnindex.Append(nil, x.mu.all[sum.Entries:x.mu.saved])
		x.mu.sum = manifest.Checksum{Entries: x.mu.saved, CRC: crc32.Update(sum.CRC, Castagnoli, added)}
	}
	x.mu.listed = x.mu.sum
	return x.mu.sum
}

// Unlisted reports whether the listed checksum is outdated because the number of saved entries has changed,
// or rebuilt entries were saved. It is false while the index is not loaded or awaits a rewrite.
func (x *TxnIndex) Unlisted() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.mu.loaded && x.mu.saved >= 0 && (x.mu.saved != x.mu.listed.Entries || x.mu.sum != x.mu.listed && x.mu.lost)
}

// WasLost reports whether Replace has set rebuilt entries, because the file was missing, was corrupt or
// disagreed with the log.
func (x *TxnIndex) WasLost() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.mu.lost
}

// SetSaved sets the entries of a new segment and counts them as saved. Writing the file is up to the caller.
func (x *TxnIndex) SetSaved(entries []txnindex.Entry) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.mu.all, x.mu.saved = entries, len(entries)
}

// Visit calls f with the entries, which it must not keep.
func (x *TxnIndex) Visit(f func([]txnindex.Entry)) {
	x.mu.Lock()
	defer x.mu.Unlock()
	f(x.mu.all)
}

// HoleMarkers are the offsets of the markers that have filled a hole, by producer id.
type HoleMarkers map[int64][]int64

// Separate makes each entry begin after the earlier markers of its producer. An entry that began before
// such a marker would hide the records of an earlier transaction.
func (x *TxnIndex) Separate(markers HoleMarkers) {
	x.mu.Lock()
	defer x.mu.Unlock()
	all := slices.Clone(x.mu.all) // flush reads the old slice without the lock
	for i, t := range all {
		if n, _ := slices.BinarySearch(markers[t.ProducerID], t.Last); n > 0 {
			all[i].First = max(t.First, markers[t.ProducerID][n-1]+1)
		}
	}
	if !slices.Equal(all, x.mu.all) {
		x.mu.all, x.mu.saved = all, -1
	}
}

// With returns the entries of the index and those of more whose marker it lacks.
func (x *TxnIndex) With(more []txnindex.Entry) []txnindex.Entry {
	x.mu.Lock()
	defer x.mu.Unlock()
	all := slices.Concat(x.mu.all, more)
	slices.SortStableFunc(all, func(a, b txnindex.Entry) int { return cmp.Compare(a.Last, b.Last) })
	return slices.CompactFunc(all, func(a, b txnindex.Entry) bool { return a.Last == b.Last })
}

// Agrees reports whether a file's content is what was saved or, before the index is loaded, what its checksum
// covers. It is false while a loaded index awaits a rewrite.
func (x *TxnIndex) Agrees(data []byte) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.mu.loaded {
		return len(data) == x.mu.listed.Entries*txnindex.EntrySize && HasChecksum(data, x.mu.listed)
	}
	return x.mu.saved >= 0 && bytes.Equal(data, txnindex.Append(nil, x.mu.all[:x.mu.saved]))
}

// MarkUnsaved makes the next Flush rewrite the file. It returns false if a rewrite was already due.
func (x *TxnIndex) MarkUnsaved() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	saved := x.mu.saved
	x.mu.saved = -1
	return saved >= 0
}
