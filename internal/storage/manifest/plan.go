package manifest

import (
	"cmp"
	"slices"
)

// Directory is what loading has found in a partition directory, and in the log directory's
// checkpoints.
type Directory struct {
	Files []File // the segment files, by base offset
	// Owned is set if the manifest's ownership marker exists.
	Owned bool
	// PowerLoss is set if unsynced writes may be gone. Recovery then judges the gaps before
	// unlisted segments above RecoveryPoint.
	PowerLoss     bool
	RecoveryPoint int64
	// Start is the checkpointed log start offset, or 0. Cleaned is the cleaner's checkpoint, and
	// FirstEpoch the offset of the first entry of leader-epoch-checkpoint; -1 without one.
	Start, Cleaned, FirstEpoch int64
	// Content is asked only where names and sizes do not decide.
	Content Content
}

// File is a segment file.
type File struct{ Base, Size int64 }

// Content describes the batches of a segment file.
type Content interface {
	// End returns the offset after the last batch, or -1 if the file is corrupt there.
	End(File) int64
	// Foreign reports whether the file begins with a valid batch that the spans do not have.
	Foreign(File, Spans) bool
	// Matches reports whether the batch headers have the spans' hashes.
	Matches(File, Spans) bool
}

// Action is what loading does with a segment.
type Action int8

// The actions of a plan.
const (
	// Serve a listed file.
	Serve Action = iota
	// Accept a file that is not listed, or whose entry no longer applies.
	Accept
	// Inspect a file, and repair what it lacks.
	Inspect
	// Restore a missing file. An empty one takes its place until the repair.
	Restore
	// Skip a missing file, with which the log used to begin.
	Skip
	// Quarantine a file.
	Quarantine
	// Remove a file (invariant 4).
	Remove
	// Lose a missing file, with which the log used to end.
	Lose
)

// Step is the decision on one segment.
type Step struct {
	Segment // what it should hold; only Base is set for a file that is not listed
	Action  Action
	Size    int64  // of the file
	Reason  string // empty if nothing differs from the manifest
	// Shortened is set for the last file if it has lost listed batches.
	Shortened bool
}

// InLog reports whether the segment is part of the loaded log.
func (s Step) InLog() bool { return s.Action <= Restore }

// Plan is the decision on a directory.
type Plan struct {
	Steps []Step // by base offset
	// Deleted is the offset below which records were removed on purpose.
	Deleted int64
}

// NewPlan compares a directory with its manifest, which is nil if there is none or it is corrupt.
func NewPlan(m *Manifest, d Directory) Plan {
	p := planner{Directory: d, Deleted: d.Start}
	if m != nil && d.Owned {
		p.Deleted = max(d.Start, m.Deleted)
		p.owned(m)
	} else {
		p.imported(m)
	}
	p.sort()
	return p.Plan
}

type planner struct {
	Directory
	Plan
}

func (p *planner) add(s Segment, size int64, action Action, reason string) {
	p.Steps = append(p.Steps, Step{Segment: s, Action: action, Size: size, Reason: reason})
}

func (p *planner) sort() {
	slices.SortStableFunc(p.Steps, func(a, b Step) int { return cmp.Compare(a.Base, b.Base) })
}

// floor returns the index of the last file that begins at or below an offset, or -1.
func (p *planner) floor(offset int64) int {
	i, _ := slices.BinarySearchFunc(p.Files, offset+1, func(f File, base int64) int { return cmp.Compare(f.Base, base) })
	return i - 1
}

func (p *planner) file(base int64) (File, bool) {
	if i := p.floor(base); i >= 0 && p.Files[i].Base == base {
		return p.Files[i], true
	}
	return File{}, false
}

func (p *planner) owned(m *Manifest) {
	listed, replaced := p.afterSwap(m)
	known := map[int64]bool{}
	for _, s := range listed {
		known[s.Base] = true
		p.listed(s, s.Base == listed[len(listed)-1].Base)
	}
	for _, f := range p.Files {
		if replaced[f.Base] && !known[f.Base] {
			p.add(Segment{Base: f.Base}, f.Size, Remove, "a finished compaction has replaced it")
		} else if !known[f.Base] {
			p.unlisted(f, listed)
		}
	}
	p.sort()
	p.joinUnlisted()
	p.trimFront()
	p.trimBack()
}

// afterSwap returns the listed segments, with the replacement if it was swapped in, and the base
// offsets of those that it has replaced.
func (p *planner) afterSwap(m *Manifest) (listed []Segment, replaced map[int64]bool) {
	r := m.Replacement
	if r == nil {
		return m.Segments, nil
	}
	if f, ok := p.file(r.Base); !ok || !p.Content.Matches(f, r.Spans) {
		return m.Segments, nil
	}
	replaced = map[int64]bool{}
	for _, s := range m.Segments {
		inRange := s.Base >= r.Base && s.Base < r.End
		if replaced[s.Base] = inRange; !inRange {
			listed = append(listed, s)
		} else if s.Base == r.Base {
			listed = append(listed, *r)
			listed[len(listed)-1].State = max(s.State, r.State) // a corrupt file may have the same headers
		}
	}
	return listed, replaced
}

// listed decides on a listed segment. The last one may have grown.
func (p *planner) listed(s Segment, last bool) {
	f, exists := p.file(s.Base)
	size, deleted := s.Spans.Size(), s.End <= p.Deleted && !last
	switch {
	case !exists && deleted:
	case !exists:
		p.add(s, 0, Restore, "it is missing")
	case deleted && f.Size == size:
		p.add(s, f.Size, Serve, "")
	case deleted && (p.Content.Foreign(f, s.Spans) || p.Content.End(f) > s.End): // the log could end with it
		p.add(s, f.Size, Quarantine, "it has the batches of another segment")
	case deleted:
		p.add(Segment{Base: s.Base}, f.Size, Accept, "")
	case f.Size < size:
		p.add(s, f.Size, Inspect, "it is shorter than listed")
	case f.Size > size && !last:
		if n := len(s.Spans) - 1; n >= 0 && !s.Spans[n].Hashed { // its size may have been unknown
			s.Spans = s.Spans[:n].Resize(f.Size, s.End)
		}
		p.add(s, f.Size, Inspect, "it is longer than listed")
	case s.State == Skipped:
		p.add(s, f.Size, Inspect, "it was put back")
	case s.State != Intact:
		p.add(s, f.Size, Inspect, "it was found damaged earlier")
	default:
		p.add(s, f.Size, Serve, "")
	}
}

func (p *planner) unlisted(f File, listed []Segment) {
	s, end := Segment{Base: f.Base}, p.Content.End(f)
	precedes := len(listed) > 0 && f.Base < listed[0].Base
	overlaps := len(listed) > 0 && f.Base < listed[len(listed)-1].End && (!precedes || end > listed[0].Base)
	switch {
	case f.Size == 0 && (overlaps || precedes):
		p.add(s, 0, Remove, "it is empty and not listed")
	case overlaps:
		p.add(s, f.Size, Quarantine, "it is not listed, and overlaps a listed segment")
	case f.Size > 0 && end >= 0 && end <= f.Base:
		p.add(s, f.Size, Quarantine, "its batches are below the offset in its name")
	case precedes && f.Base < p.Deleted && end <= p.Deleted:
		p.add(s, f.Size, Quarantine, "retention or DeleteRecords has removed its offsets")
	default:
		p.add(s, f.Size, Accept, "it is not listed, and extends the log")
	}
}

// joinUnlisted checks that each accepted file meets its neighbors.
func (p *planner) joinUnlisted() {
	var previous *Step
	for i := range p.Steps {
		s := &p.Steps[i]
		if !s.InLog() {
			continue
		}
		if previous != nil && s.Base > p.Deleted && (s.Action == Accept || previous.Action == Accept) {
			p.join(previous, s)
		}
		if s.InLog() {
			previous = s
		}
	}
}

func (p *planner) join(previous, next *Step) {
	end := previous.End
	if previous.Action == Accept || previous.Size > previous.Spans.Size() {
		end = p.Content.End(File{previous.Base, previous.Size})
	}
	leftToRecovery := p.PowerLoss && next.Action == Accept && next.Base > p.RecoveryPoint
	switch {
	case end > next.Base && next.Action == Accept && next.Size == 0:
		next.Action, next.Reason = Remove, "it is empty and not listed"
	case end > next.Base && next.Action == Accept && previous.Size <= previous.Spans.Size():
		next.Action, next.Reason = Quarantine, "it is not listed, and overlaps a listed segment"
	case end >= 0 && end < next.Base && !leftToRecovery && previous.Size >= previous.Spans.Size():
		previous.Spans = previous.Spans.Resize(previous.Size, end).Expect(next.Base)
		previous.End, previous.Action, previous.Reason = next.Base, Inspect, "a gap follows it"
		if previous.State != Damaged {
			previous.State = Optional
		}
	}
}

// trimFront keeps skipping the oldest segments while they are missing. Once an earlier file is
// back, they would leave a gap.
func (p *planner) trimFront() {
	front := true
	for i := range p.Steps {
		s := &p.Steps[i]
		switch {
		case s.State != Skipped:
		case front && s.Action == Restore:
			s.Action, s.Reason = Skip, "it is missing, and no replica had it"
		default:
			s.State = Optional
		}
		front = front && !s.InLog()
	}
}

// trimBack ends the log with its last file. What is missing after that is no damage: the replica
// fetches it again, and an only replica continues there, as in Kafka.
func (p *planner) trimBack() {
	for i := len(p.Steps) - 1; i >= 0; i-- {
		switch s := &p.Steps[i]; {
		case !s.InLog():
		case s.Action == Restore:
			s.Action = Lose
		case p.Content.Foreign(File{s.Base, s.Size}, s.Spans):
			s.Action, s.Reason = Quarantine, "it has the batches of another segment"
		case s.Size < s.Spans.Size() && p.Content.End(File{s.Base, s.Size}) < s.End:
			s.Segment, s.Action, s.Shortened = Segment{Base: s.Base}, Accept, true
			return
		default:
			return
		}
	}
}

// imported accepts all files. Of a manifest that another broker may have outdated, it keeps the
// damage, and the ranges whose absence that broker's checkpoints do not explain.
func (p *planner) imported(m *Manifest) {
	for _, f := range p.Files {
		p.add(Segment{Base: f.Base}, f.Size, Accept, "")
	}
	if m == nil {
		return
	}
	listed, _ := p.afterSwap(m) // a crash may have come between a swap and the next manifest
	for _, s := range listed {
		i := p.floor(s.Base)
		inactive := i+1 < len(p.Files) && p.Files[i+1].Base >= s.End
		deleted := s.End <= max(p.Deleted, m.Deleted) || (i < 0 && s.End <= p.FirstEpoch)
		compacted := i >= 0 && p.Cleaned > m.Cleaned && s.Base < p.Cleaned
		if inactive && !deleted && !compacted && s.Spans.Size() > 0 {
			p.outdated(s, i)
		}
	}
	if len(m.Segments) == 0 {
		p.unlistedFront(m)
	}
	p.sort()
	p.trimFront()
}

// unlistedFront stands in for the list of a journal that is gone. Offsets that the epoch checkpoint
// has before the first file were not deleted by a broker, so they must not raise the start of other replicas.
func (p *planner) unlistedFront(m *Manifest) {
	from := max(p.Deleted, m.Deleted, p.FirstEpoch)
	compacted := p.Cleaned > from
	if p.FirstEpoch < 0 || compacted || len(p.Files) == 0 || from >= p.Files[0].Base {
		return
	}
	end := p.Files[0].Base
	missing := Segment{Base: from, End: end, Spans: Spans{}.Expect(end), State: Optional}
	p.add(missing, 0, Restore, "the leader epochs begin before the first file")
}

// outdated decides on a listed segment. i is the index of the last file at or below its base, or -1.
func (p *planner) outdated(s Segment, i int) {
	var f File
	if i >= 0 {
		f = p.Files[i]
	}
	exists := i >= 0 && f.Base == s.Base
	if s.State == Intact {
		s.State = Optional
	}
	switch {
	case exists && s.State == Damaged && f.Size <= s.Spans.Size():
		p.Steps[i] = Step{Segment: s, Action: Inspect, Size: f.Size, Reason: "it was found damaged earlier"}
	case exists && f.Size < s.Spans.Size() && p.endsBy(f, s.End-1):
		s.Spans, s.Aborts = Spans{}.Resize(f.Size, s.End).Expect(s.End), Checksum{}
		p.Steps[i] = Step{Segment: s, Action: Inspect, Size: f.Size, Reason: "it is shorter than before the import"}
	case !exists && (i < 0 || p.endsBy(f, s.Base)):
		p.add(s, 0, Restore, "it was there before the import")
	}
}

// endsBy reports whether a file certainly has no batch at or after an offset.
func (p *planner) endsBy(f File, offset int64) bool {
	end := p.Content.End(f)
	return end >= 0 && end <= offset
}
