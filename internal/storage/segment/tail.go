package segment

import "sync/atomic"

// The positions of smallRing recent batches are cached, which is enough for a quiet log, and those
// of tailRing once a reader has asked for an older one.
const (
	smallRing = 4
	tailRing  = 32
)

// Tail is the published end of a log, a seqlock: written under Log.mu, read
// without a lock. All of it belongs to the active segment.
type Tail struct {
	Seq  atomic.Uint64 // odd while a write is in progress
	End  atomic.Int64  // offset of the next record
	Base atomic.Int64  // of the active segment
	Size atomic.Int64  // bytes of the active segment
	// the newest batches; nil before the first: most logs are idle
	ring   atomic.Pointer[[]tailBatch]
	count  atomic.Uint64 // batches put in since the last reset
	missed atomic.Bool   // a reader needs tailRing
}

type tailBatch struct{ first, last, pos atomic.Int64 }

func (t *Tail) Begin() { t.Seq.Add(1) }

func (t *Tail) Done() { t.Seq.Add(1) }

// Put caches a batch's position; call it between Begin and Done.
func (t *Tail) Put(first, last, pos int64) {
	n, ring := t.count.Load(), t.ring.Load()
	size := smallRing
	if t.missed.Load() {
		size = tailRing
	}
	if ring == nil || len(*ring) < size {
		n, ring = 0, new(make([]tailBatch, size))
		t.ring.Store(ring)
	}
	slot := &(*ring)[n%uint64(size)]
	slot.first.Store(first)
	slot.last.Store(last)
	slot.pos.Store(pos)
	t.count.Store(n + 1)
}

// Reset clears the cached batches and sets the end, as one seqlock write.
func (t *Tail) Reset(base, size, end int64) { t.Replace(base, size, end, func() {}) }

// Replace clears the cached batches and sets the end. It calls segments within the same seqlock write,
// so that readers see the log's segments and its tail change together.
func (t *Tail) Replace(base, size, end int64, segments func()) {
	t.Begin()
	segments()
	t.Base.Store(base)
	t.Size.Store(size)
	t.End.Store(end)
	t.count.Store(0)
	t.Done()
}

// TailView is a consistent snapshot of the tail.
type TailView struct {
	End, Base, Size int64
	// Start and end position of the cached batch that contains the requested offset, and
	// the position of the one that contains the bound; -1 if not cached.
	Pos, next, BoundPos int64
}

// Find sets the positions in v for offset and bound from the cached batches. The caller has set v.End
// and v.Size, and must discard the result if Seq has changed meanwhile.
func (t *Tail) Find(v *TailView, offset, bound int64) {
	v.Pos, v.next, v.BoundPos = -1, -1, -1
	if bound >= v.End {
		v.BoundPos = v.Size
	}
	if offset >= v.End {
		offset = -1 // nothing to look for
	}

	n, ring := t.count.Load(), t.ring.Load()
	if ring == nil {
		return
	}

	size := uint64(len(*ring))
	pos, next := int64(-1), v.Size // of the batch after the one looked at
	for i := uint64(1); i <= min(n, size); i++ {
		slot := &(*ring)[(n-i)&(size-1)] // size is a power of two
		first, last, at := slot.first.Load(), slot.last.Load(), slot.pos.Load()
		if v.BoundPos < 0 && first <= bound {
			v.BoundPos = at
		}
		if offset >= 0 && last < offset { // a gap, as compaction leaves
			v.Pos, v.next = pos, next
			return
		}
		if i > 1 {
			next = pos
		}
		pos = at
		if offset >= 0 && first <= offset {
			v.Pos, v.next = pos, next
			return
		}
	}

	// The batch has already left the small ring, so the next Put enlarges the ring for such readers.
	if offset >= 0 && size < tailRing && n > size {
		t.missed.Store(true)
	}
}
