package leaderepoch

import (
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"

	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/manifest"
)

// Cache is a log's leader epoch cache (KIP-101; Kafka's LeaderEpochFileCache).
// Entries increase in both fields. Its mutex is a leaf.
type Cache struct {
	mu struct {
		sync.Mutex
		entries []manifest.Epoch
		saved   []manifest.Epoch // the file's content; empty if there is no file
		synced  bool             // saved is durable
		deleted *manifest.Epoch  // see LastDeleted
	}
}

// Assign records that epoch starts at start. It removes conflicting entries: those at
// or beyond start, which had no records, and larger epochs, which remain when a
// cluster's metadata was lost and epochs restart.
func (e *Cache) Assign(epoch int32, start int64) {
	if epoch < 0 || start < 0 {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	entries := e.mu.entries
	n := len(entries)
	if n > 0 && entries[n-1].Epoch == epoch && entries[n-1].Start <= start {
		return
	}
	for n > 0 && entries[n-1].Start >= start {
		n--
	}
	if n > 0 && entries[n-1].Epoch == epoch { // it continues after epochs without records
		e.mu.entries = entries[:n]
		return
	}
	for n > 0 && entries[n-1].Epoch >= epoch {
		n--
	}
	e.mu.entries = append(entries[:n], manifest.Epoch{Epoch: epoch, Start: start})
}

// Recovered records that recovery found a batch of epoch at base. Recovery may begin
// mid-epoch, so entries consistent with the batch are kept, including the start of its
// epoch. Conflicting entries are removed.
func (e *Cache) Recovered(epoch int32, base int64) {
	if epoch < 0 || e.ForOffset(base) == epoch {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	entries := e.mu.entries
	n := len(entries)
	for n > 0 && (entries[n-1].Start >= base || entries[n-1].Epoch > epoch) {
		n--
	}
	entries = entries[:n]
	if n == 0 || entries[n-1].Epoch != epoch {
		entries = append(entries, manifest.Epoch{Epoch: epoch, Start: base})
	}
	e.mu.entries = entries
}

// StartEarlier records that the offsets from start on have at least an epoch.
func (e *Cache) StartEarlier(epoch int32, start int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	entries := slices.DeleteFunc(slices.Clone(e.mu.entries), func(x manifest.Epoch) bool { return x.Start >= start && x.Epoch <= epoch })
	i := sort.Search(len(entries), func(i int) bool { return entries[i].Start >= start })
	e.mu.entries = slices.Insert(entries, i, manifest.Epoch{Epoch: epoch, Start: start})
}

func (e *Cache) Latest() int32 {
	e.mu.Lock()
	defer e.mu.Unlock()
	if n := len(e.mu.entries); n > 0 {
		return e.mu.entries[n-1].Epoch
	}
	return -1
}

// ForOffset returns the epoch that wrote an offset, or -1.
func (e *Cache) ForOffset(offset int64) int32 {
	e.mu.Lock()
	defer e.mu.Unlock()
	entries := e.mu.entries
	i := sort.Search(len(entries), func(i int) bool { return entries[i].Start > offset })
	if i == 0 {
		return -1
	}
	return entries[i-1].Epoch
}

// EndFor implements OffsetForLeaderEpoch; end is the log end offset.
func (e *Cache) EndFor(epoch int32, end int64) EpochEnd {
	e.mu.Lock()
	defer e.mu.Unlock()
	return endFor(e.mu.entries, epoch, end)
}

func endFor(entries []manifest.Epoch, epoch int32, end int64) EpochEnd {
	undefined := EpochEnd{-1, -1}
	n := len(entries)
	if epoch < 0 || n == 0 || epoch > entries[n-1].Epoch {
		return undefined
	}
	if epoch == entries[n-1].Epoch {
		return EpochEnd{epoch, end}
	}
	i := sort.Search(n, func(i int) bool { return entries[i].Epoch > epoch }) // i < n
	if i == 0 {
		return EpochEnd{epoch, entries[0].Start}
	}
	return EpochEnd{entries[i-1].Epoch, entries[i].Start}
}

// TruncateFromEnd drops the epochs that begin at or beyond end.
func (e *Cache) TruncateFromEnd(end int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.mu.deleted != nil && e.mu.deleted.Start >= end {
		e.mu.deleted = nil
	}

	n := len(e.mu.entries)
	for n > 0 && e.mu.entries[n-1].Start >= end {
		n--
	}
	if n < len(e.mu.entries) {
		e.mu.entries = e.mu.entries[:n]
	}
}

// TruncateFromStart drops the epochs entirely below start. The epoch that spans start
// then begins there.
func (e *Cache) TruncateFromStart(start int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.mu.deleted != nil && e.mu.deleted.Start < start-1 {
		e.mu.deleted = nil
	}

	entries := e.mu.entries
	i := sort.Search(len(entries), func(i int) bool { return entries[i].Start > start })
	if i == 0 || i == 1 && entries[0].Start == start {
		return
	}
	kept := append([]manifest.Epoch(nil), entries[i-1:]...)
	kept[0].Start = start
	e.mu.entries = kept
}

func (e *Cache) Clear() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.mu.entries) > 0 {
		e.mu.entries = nil
	}
	e.mu.deleted = nil
}

// Parse reads the file's content; an error leaves e empty.
func (e *Cache) Parse(data []byte) error {
	lines, err := checkpoint.Lines(data)
	if err != nil {
		return err
	}
	var entries []manifest.Epoch
	for _, line := range lines {
		f := strings.Fields(line)
		if len(f) != 2 {
			return fmt.Errorf("%w: line %.100q", checkpoint.ErrMalformed, line)
		}
		epoch, eerr := strconv.ParseInt(f[0], 10, 32)
		start, serr := strconv.ParseInt(f[1], 10, 64)
		if eerr != nil || serr != nil || epoch < 0 || start < 0 {
			return fmt.Errorf("%w: line %.100q", checkpoint.ErrMalformed, line)
		}
		n := len(entries)
		if n > 0 && (int32(epoch) <= entries[n-1].Epoch || start < entries[n-1].Start) {
			return fmt.Errorf("%w: line %.100q is out of order", checkpoint.ErrMalformed, line)
		}
		entries = append(entries, manifest.Epoch{Epoch: int32(epoch), Start: start})
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.mu.entries = entries
	e.mu.saved, e.mu.synced = slices.Clone(entries), true
	return nil
}

// Unsaved returns the content to write and its entries, for MarkSaved. The content is
// nil if the file is up to date (and synced, if durable is set). Epochs without
// records at the log end are omitted: loading drops them anyway, as Kafka's LogLoader
// does, and the next leader assigns its own. So a leader of many idle partitions
// writes nothing.
//
// An emptied log has one entry, at its end: the epoch of its last record, as Kafka writes it.
// No entry may begin earlier, because brokers take the first one for the log start offset.
func (e *Cache) Unsaved(durable bool, end int64) (data []byte, entries []manifest.Epoch) {
	e.mu.Lock()
	defer e.mu.Unlock()
	entries = e.mu.entries
	n := len(entries)
	for n > 0 && entries[n-1].Start >= end {
		n--
	}
	entries = entries[:n:n]
	if last := e.mu.deleted; last != nil && last.Start == end-1 {
		entries = []manifest.Epoch{{Epoch: last.Epoch, Start: end}}
	}

	if slices.Equal(entries, e.mu.saved) && (!durable || e.mu.synced) {
		return nil, nil
	}
	b := append([]byte(checkpoint.Version+"\n"), strconv.Itoa(len(entries))...)
	b = append(b, '\n')
	for _, entry := range entries {
		b = append(strconv.AppendInt(b, int64(entry.Epoch), 10), ' ')
		b = append(strconv.AppendInt(b, entry.Start, 10), '\n')
	}
	return b, slices.Clone(entries)
}

func (e *Cache) All() []manifest.Epoch {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.mu.entries)
}

func (e *Cache) Set(entries []manifest.Epoch) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.mu.entries = slices.Clone(entries)
}

// CopyFrom replaces the entries with those of another log.
func (e *Cache) CopyFrom(from *Cache) {
	from.mu.Lock()
	entries, deleted := slices.Clone(from.mu.entries), from.mu.deleted
	from.mu.Unlock()

	e.mu.Lock()
	defer e.mu.Unlock()
	e.mu.entries, e.mu.deleted = entries, deleted
}

// FirstOffset returns where the oldest epoch starts, or -1.
func (e *Cache) FirstOffset() int64 {
	if entries := e.All(); len(entries) > 0 {
		return entries[0].Start
	}
	return -1
}

// SavedAs records that the file is now that of another log.
func (e *Cache) SavedAs(from *Cache) {
	from.mu.Lock()
	saved, synced := from.mu.saved, from.mu.synced
	from.mu.Unlock()
	e.MarkSaved(saved, synced)
}

// Saved returns the file's content.
func (e *Cache) Saved() []manifest.Epoch {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.mu.saved
}

// MarkSaved records the file's content and whether it is durable.
func (e *Cache) MarkSaved(entries []manifest.Epoch, synced bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.mu.saved, e.mu.synced = entries, synced
}

// EpochEnd is the result of [Log.EndOffsetForEpoch]; both fields are -1 if undefined.
type EpochEnd struct {
	Epoch     int32
	EndOffset int64
}
