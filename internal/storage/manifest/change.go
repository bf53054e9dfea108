package manifest

import (
	"cmp"
	"iter"
	"slices"
)

// Change is the difference between two manifests of one owner and topic.
type Change struct {
	// Head replaces all fields but Owner, TopicID, Epochs and Segments.
	Head     Manifest
	Epochs   []Splice[Epoch]
	Segments []Splice[Segment]
}

// Splice replaces the Drop entries from the index At on. The splices of a list apply in order.
type Splice[T any] struct {
	At, Drop int
	Insert   []T
}

// ChangeTo returns the change that gives m the head and epochs of next, and these segments. It
// copies the spans that it keeps, so the iterator may reuse their memory.
func (m *Manifest) ChangeTo(next *Manifest, segments iter.Seq[Segment]) Change {
	epochs := differ[Epoch]{
		old:   m.Epochs,
		key:   func(e Epoch) int64 { return int64(e.Epoch) },
		equal: func(a, b Epoch) bool { return a == b },
		clone: func(e Epoch) Epoch { return e },
	}
	listed := differ[Segment]{
		old:   m.Segments,
		key:   func(s Segment) int64 { return s.Base },
		equal: Segment.equal,
		clone: Segment.Clone,
	}
	return Change{Head: *next, Epochs: epochs.splices(slices.Values(next.Epochs)), Segments: listed.splices(segments)}
}

// ChangeAfterSwap returns the change that lists m's replacement in place of the segments in its
// range, and has the head of next. Unlike ChangeTo, it does not visit the other segments.
func (m *Manifest) ChangeAfterSwap(next *Manifest) Change {
	from, to := m.search(m.Replacement.Base), m.search(m.Replacement.End)
	swap := Splice[Segment]{At: from, Drop: to - from, Insert: []Segment{*m.Replacement}}
	return Change{Head: *next, Segments: []Splice[Segment]{swap}}
}

// search returns the index of the first segment that begins at or above an offset.
func (m *Manifest) search(offset int64) int {
	i, _ := slices.BinarySearchFunc(m.Segments, offset, func(s Segment, base int64) int { return cmp.Compare(s.Base, base) })
	return i
}

// Apply makes a change, and reports whether it fits. If not, m is unusable.
func (m *Manifest) Apply(c Change) bool {
	m.Deleted = c.Head.Deleted
	m.Cleaned = c.Head.Cleaned
	m.Compaction = c.Head.Compaction
	m.Unvalidated = c.Head.Unvalidated
	m.Replacement = c.Head.Replacement
	return applySplices(&m.Epochs, c.Epochs) && applySplices(&m.Segments, c.Segments)
}

func applySplices[T any](list *[]T, splices []Splice[T]) bool {
	for _, s := range splices {
		if s.At > len(*list) || s.Drop > len(*list)-s.At {
			return false
		}
		if s.At == 0 && s.Drop >= len(s.Insert) { // as in retention, which must not move all the others
			*list = (*list)[s.Drop-len(s.Insert):]
			copy(*list, s.Insert)
			continue
		}
		*list = slices.Replace(*list, s.At, s.At+s.Drop, s.Insert...)
	}
	return true
}

// Clone returns a copy that shares no memory with s.
func (s Segment) Clone() Segment {
	s.Spans = slices.Clone(s.Spans)
	return s
}

func (s Segment) equal(other Segment) bool {
	sameRange := s.Base == other.Base && s.End == other.End
	return sameRange && s.State == other.State && s.Aborts == other.Aborts && slices.Equal(s.Spans, other.Spans)
}

// differ compares a list with its next version. The keys only keep the result short: it is
// correct for lists in any order.
type differ[T any] struct {
	old   []T
	key   func(T) int64
	equal func(a, b T) bool
	clone func(T) T
}

func (d differ[T]) splices(next iter.Seq[T]) (all []Splice[T]) {
	old := d.old
	var open Splice[T] // what differs since the last equal entry
	finish := func() {
		if open.Drop > 0 || len(open.Insert) > 0 {
			all = append(all, open)
		}
		open = Splice[T]{At: open.At + len(open.Insert)}
	}
	for entry := range next {
		for len(old) > 0 && d.key(old[0]) < d.key(entry) {
			old = old[1:]
			open.Drop++
		}
		if len(old) == 0 || !d.equal(old[0], entry) {
			open.Insert = append(open.Insert, d.clone(entry))
			continue
		}
		finish()
		old = old[1:]
		open.At++
	}
	open.Drop += len(old)
	finish()
	return all
}
