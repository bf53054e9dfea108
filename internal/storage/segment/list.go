package segment

import (
	"errors"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/leaderepoch"
)

var errBatchFound = errors.New("batch found")

// HeaderEpoch is the leader epoch in a batch's header, with the batch's offsets.
type HeaderEpoch struct {
	Epoch      int32
	Base, Last int64
}

func HeaderEpochOf(b record.Batch) HeaderEpoch {
	return HeaderEpoch{b.LeaderEpoch(), b.BaseOffset(), b.LastOffset()}
}

// EpochAt returns the epoch and offsets of the first batch that ends at or after offset. The epoch is
// -1 if there is none, if it has an old format, or if it is unreadable: a read reports that.
func EpochAt(segs []*Segment, offset int64) HeaderEpoch {
	buf := LookupBuffers.Get()
	defer LookupBuffers.Put(buf)
	h := HeaderEpoch{Epoch: -1}
	for _, s := range segs[max(Floor(segs, offset), 0):] {
		if s.EachBatch(offset, *buf, func(_ *Segment, sc *Scanner) error {
			h = HeaderEpochOf(sc.Header)
			return errBatchFound
		}) != nil {
			break
		}
	}
	return h
}

// EpochFilter passes on the epochs of consecutive batches, except one that is out of order
// between neighbors that are in order. That header is corrupt, and a lower epoch in it
// would otherwise erase the epochs before it.
type EpochFilter struct {
	Emit     func(HeaderEpoch)
	Stored   *leaderepoch.Cache // the checkpoint
	Previous int32              // the last epoch passed on, or -1
	pending  HeaderEpoch
	waiting  bool // pending is set
}

func (f *EpochFilter) Add(next HeaderEpoch) {
	ordered := f.Previous <= f.pending.Epoch && f.pending.Epoch <= next.Epoch
	if f.waiting && (ordered || f.Previous < 0 || f.Previous > next.Epoch) {
		f.Emit(f.pending)
		f.Previous = f.pending.Epoch
	}
	f.pending, f.waiting = next, true
}

// Finish passes on the last batch, unless it lowers the epoch and the checkpoint does not.
func (f *EpochFilter) Finish() {
	if h := f.pending; f.waiting && (h.Epoch >= f.Previous || h.Epoch == f.Stored.ForOffset(h.Base)) {
		f.Emit(h)
	}
}

// EndBefore finds the batch that reaches offset, and returns the offset after the batch before it, or
// the segment's base offset if it is the first. It returns offset itself if that segment has no such
// batch or cannot be read.
func EndBefore(segs []*Segment, offset int64) int64 {
	s := segs[max(Floor(segs, offset), 0)]
	at, ok, err := s.Locate(offset, s.Size.Load())
	if err != nil || !ok {
		return offset
	}
	ref, err := s.File.Acquire()
	if err != nil {
		return offset
	}
	defer ref.Release()
	buf := LookupBuffers.Get()
	defer LookupBuffers.Put(buf)
	for sc, end := Scan(ref.File, s.IndexedBefore(at.Pos, Ordinary), at.Pos, *buf), s.Base; ; end = sc.Header.NextOffset() {
		if ok, err := sc.Step(); err != nil {
			return offset
		} else if !ok {
			return end
		}
	}
}

// Floor returns the index of the segment that could hold offset, -1 when
// all begin above it.
func Floor(segs []*Segment, offset int64) int {
	lo, hi := 0, len(segs)
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if segs[mid].Base <= offset {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo - 1
}

func AllEmpty(segs []*Segment) bool {
	return !slices.ContainsFunc(segs, func(s *Segment) bool { return s.Size.Load() > 0 })
}

// MissingPrefix returns how many of the first segments are damaged and have no bytes left, or -1 if that is
// true of all.
func MissingPrefix(segs []*Segment) int {
	return slices.IndexFunc(segs, func(s *Segment) bool {
		d := s.Damage.Load()
		return d == nil || d.Holes[0].Limit > 0
	})
}
