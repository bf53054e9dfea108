// Package catalog describes what the remote store holds of one partition: its [Catalog], the pages
// to which old entries move, and each segment's [Index]. It has no I/O, clock or lock.
//
// Checksums form a chain. The catalog carries its own, and has those of pages and indexes. An index
// has those of its segment's chunks. Only the catalog is ever replaced.
package catalog

import (
	"slices"
	"sort"
)

// PageSize is the number of segments in a page. The catalog itself lists fewer than twice as many.
const PageSize = 128

// Catalog lists a partition's remote segments, which cover the offsets [Start, End) without overlap.
// It is immutable: methods return a changed copy.
type Catalog struct {
	Topic       string `json:"topic"`        // for operators
	Sequence    int64  `json:"sequence"`     // counts writes, so that no two have the same ETag
	LeaderEpoch int32  `json:"leader_epoch"` // of the writer
	Start       int64  `json:"start"`        // the log start offset
	End         int64  `json:"end"`
	Bytes       int64  `json:"bytes"` // the Position of the next segment

	Epochs   []Epoch    `json:"epochs,omitempty"`
	Pages    []Entry    `json:"pages,omitempty"` // the first may list segments below Start
	Segments []Entry    `json:"segments,omitempty"`
	SetAside []SetAside `json:"set_aside,omitempty"`

	// Unmarked has, by producer id, the transactions with records below End whose markers are not.
	Unmarked map[int64]Outcome `json:"unmarked,omitempty"`
}

// Outcome is how a transaction has ended.
type Outcome string

// The outcomes.
const (
	Committed Outcome = "committed"
	Aborted   Outcome = "aborted"
)

// Entry describes a segment, or a page of them.
type Entry struct {
	Name         string `json:"name"` // of its objects, without the suffix
	Base         int64  `json:"base"`
	End          int64  `json:"end"` // the object has later records if the catalog was truncated here
	MaxTimestamp int64  `json:"max_timestamp"`
	IndexSize    int64  `json:"index_size"` // of the index, or of the page
	IndexCRC     uint32 `json:"index_crc"`

	// Only segments have these.
	Position int64  `json:"position,omitempty"` // the bytes of all earlier segments, deleted ones too
	Size     int64  `json:"size,omitempty"`
	Uploaded int64  `json:"uploaded,omitempty"` // ms; the age of records that have no timestamp
	Last     int64  `json:"last,omitempty"`     // the last offset of the last batch, or -1
	LastCRC  uint32 `json:"last_crc,omitempty"` // of that batch
}

// Epoch is a leader epoch and its first offset.
type Epoch struct {
	Epoch int32 `json:"epoch"`
	Start int64 `json:"start"`
}

// SetAside keeps the objects from an offset on that leaders up to an epoch wrote.
type SetAside struct {
	From  int64 `json:"from"`
	To    int64 `json:"to,omitempty"` // if set, only those that begin below it
	Epoch int32 `json:"epoch"`
	At    int64 `json:"at"` // ms
}

// From returns the entries that end after an offset.
func From(entries []Entry, offset int64) []Entry {
	return entries[sort.Search(len(entries), func(i int) bool { return entries[i].End > offset }):]
}

// EpochAt returns the epoch of an offset, or -1.
func EpochAt(epochs []Epoch, offset int64) int32 {
	if earlier := below(epochs, offset+1); len(earlier) > 0 {
		return earlier[len(earlier)-1].Epoch
	}
	return -1
}

func below(epochs []Epoch, offset int64) []Epoch {
	return slices.Clip(epochs[:sort.Search(len(epochs), func(i int) bool { return epochs[i].Start >= offset })])
}

// Append adds a segment that reaches beyond End. local are the epochs of the log that it is from.
func (c Catalog) Append(s Entry, local []Epoch) Catalog {
	for _, e := range below(local, s.End) {
		start := max(e.Start, c.End)
		if EpochAt(local, start) == e.Epoch && EpochAt(c.Epochs, start) != e.Epoch {
			c.Epochs = append(slices.Clip(c.Epochs), Epoch{e.Epoch, start})
		}
	}
	s.Position = c.Bytes
	c.Segments = append(slices.Clip(c.Segments), s)
	c.End, c.Bytes = s.End, c.Bytes+s.Size
	return c
}

// NeedsPage reports whether [Catalog.MoveToPage] is due.
func (c Catalog) NeedsPage() bool { return len(c.Segments) >= 2*PageSize }

// MoveToPage replaces the oldest segments with a page, whose content it returns.
func (c Catalog) MoveToPage(name string) (Catalog, []byte) {
	moved := c.Segments[:PageSize]
	data := marshal(moved)
	page := Entry{Name: name, Base: moved[0].Base, End: moved[PageSize-1].End, MaxTimestamp: -1,
		IndexSize: int64(len(data)), IndexCRC: Checksum(data)}
	for _, s := range moved {
		page.MaxTimestamp = max(page.MaxTimestamp, s.MaxTimestamp)
	}
	c.Pages, c.Segments = append(slices.Clip(c.Pages), page), c.Segments[PageSize:]
	return c, data
}

// RaiseStart drops what lies below an offset, which may be beyond End.
func (c Catalog) RaiseStart(offset int64) Catalog {
	c.Start, c.End = max(c.Start, offset), max(c.End, offset)
	if c.Start == c.End {
		c.Unmarked = nil
	}
	c.Pages, c.Segments = From(c.Pages, c.Start), From(c.Segments, c.Start)
	c.Epochs = c.Epochs[max(len(below(c.Epochs, c.Start+1))-1, 0):]
	return c
}

// Divergence returns the first offset at which a log with the offsets [start, end) has other
// records than the catalog.
func (c Catalog) Divergence(local []Epoch, start, end int64) (offset int64, found bool) {
	changes := []int64{start, c.Start}
	for _, e := range slices.Concat(local, c.Epochs) {
		changes = append(changes, e.Start)
	}
	slices.Sort(changes)
	for _, at := range changes {
		if at < start || at >= min(end, c.End) {
			continue
		}
		ours, theirs := EpochAt(local, at), EpochAt(c.Epochs, at)
		known := at >= c.Start && ours >= 0 && theirs >= 0
		if ours > c.LeaderEpoch || (known && ours != theirs) {
			return at, true
		}
	}
	return 0, false
}

// Truncate sets aside what lies at or beyond an offset. page is the content of the first page
// that ends after it, if there is one.
func (c Catalog) Truncate(offset int64, page []Entry, now int64) Catalog {
	if dropped := len(From(c.Pages, offset)); dropped > 0 {
		c.Pages, c.Segments = c.Pages[:len(c.Pages)-dropped], page
	}
	aside := SetAside{From: offset, Epoch: c.LeaderEpoch, At: now}
	var kept []Entry
	for _, s := range c.Segments {
		if s.Base >= offset {
			c.Bytes = s.Position
			break
		}
		if s.End > offset {
			s.End, aside.From = offset, s.Base
		}
		kept, c.Bytes = append(kept, s), s.Position+s.Size
	}
	c.Segments, c.Epochs, c.Unmarked = kept, below(c.Epochs, offset), nil
	c.Start, c.End = min(c.Start, offset), offset
	c.SetAside = append(slices.Clip(c.SetAside), aside)
	return c.RaiseStart(c.Start)
}

// IsSetAside reports whether a truncation keeps the objects of a name.
func (c Catalog) IsSetAside(name string) bool {
	base, epoch, _, _ := ParseName(name)
	return slices.ContainsFunc(c.SetAside, func(a SetAside) bool {
		within := base >= a.From && (a.To == 0 || base < a.To)
		return within && epoch <= a.Epoch
	})
}
