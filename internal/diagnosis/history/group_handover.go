package history

import (
	"maps"
	"slices"
	"time"

	"barnabas/internal/coordinator/group"
)

// A group's coordinator may stop without notice. So in each check, every broker copies from some others (choosePeers)
// what the warnings on groups rest on. A new coordinator goes on from its copy, and a warning neither ends nor
// begins again because the group has moved.

const (
	// noteTime is for how long a note is kept that no coordinator renews. It is not scaled, since a test's restart is no faster.
	noteTime = 10 * time.Minute
	// maxHandover bounds the losses of a handover, and its positions. Each has a random choice, so all arrive in time.
	maxHandover = 2000
	// maxQuietNotes is the number of notes from which a group without a warning gets none. Every check sends them all.
	maxQuietNotes = 200
	// quietNoteTime is the age at which the note on such a group is renewed. It is stopped, so little changes.
	quietNoteTime = time.Minute
)

// handover is what one broker knows of the groups that have a warning, or that are stopped with unread records,
// whoever coordinates them. It is never changed.
type handover struct {
	Losses []lossTotal `json:"losses,omitempty"`
	Notes  []groupNote `json:"notes,omitempty"`
}

// groupNote is a watchedGroup as of a coordinator's check.
type groupNote struct {
	Group     string          `json:"group"`
	CheckedMs int64           `json:"checked"` // by the cluster's clock
	IsService bool            `json:"service,omitempty"`
	Deleted   map[int32]int64 `json:"deleted,omitempty"`
	Positions []positionNote  `json:"positions"`
}

// positionNote has the fields of a position of the same names.
type positionNote struct {
	group.Position
	Settled, Start, FirstRecord, Unread int64
	Oldest                              waitingRecord
	Waited                              time.Duration
	Inactive                            time.Duration // since activeAt
	Raise                               []string      `json:",omitempty"`
	IsStalled, IsBehind, IsLeft         bool          `json:",omitempty"`
}

// handover renews the notes on this broker's groups, and returns them with its copies of the others.
func (f *groupForecast) handover() *handover {
	maps.DeleteFunc(f.notes, func(_ string, n groupNote) bool { return f.now-f.timeOf(n.CheckedMs) > noteTime })
	for _, g := range f.sampled {
		if f.losses[g.id] != nil || slices.ContainsFunc(g.positions, position.hasWarning) || f.needsQuietNote(g) {
			f.notes[g.id] = f.noteOn(g)
		}
	}

	h := &handover{Notes: make([]groupNote, 0, min(len(f.notes), maxHandover))}
	for _, topics := range f.losses {
		if len(h.Losses) < maxHandover {
			h.Losses = slices.AppendSeq(h.Losses, maps.Values(topics))
		}
	}
	positions := 0
	for _, n := range f.notes {
		if positions < maxHandover {
			h.Notes, positions = append(h.Notes, n), positions+1+len(n.Positions)
		}
	}
	return h
}

func (p position) hasWarning() bool { return p.isStalled || len(p.raise) > 0 }

func (p position) hasBacklog() bool { return p.unread > 0 && p.oldest.Age > 0 }

// needsQuietNote reports whether a stopped group is due for a note. Without one, its next coordinator could not
// tell records that are deleted during the change from an aborted tail.
func (f *groupForecast) needsQuietNote(g *watchedGroup) bool {
	isWaiting := !f.isRunning(g) && slices.ContainsFunc(g.positions, position.hasBacklog)
	n, found := f.notes[g.id]
	if !found {
		return isWaiting && len(f.notes) < maxQuietNotes
	}

	// The next coordinator records an event for what is deleted beyond the note's start, so this one must not have.
	if !slices.EqualFunc(g.positions, n.Positions, func(p position, noted positionNote) bool { return p.start == noted.Start }) {
		return true
	}
	return isWaiting && !f.isWithin(quietNoteTime, f.timeOf(n.CheckedMs))
}

func (f *groupForecast) noteOn(g *watchedGroup) groupNote {
	n := groupNote{Group: g.id, CheckedMs: f.wallMs, IsService: g.isService, Deleted: maps.Clone(g.deleted)}
	for _, p := range g.positions {
		n.Positions = append(n.Positions, positionNote{
			Position: p.Position, Settled: p.settled, Start: p.start, FirstRecord: p.firstRecord, Unread: p.unread,
			Oldest: p.oldest, Waited: p.waited, Inactive: f.now - p.activeAt, Raise: p.raise,
			IsStalled: p.isStalled, IsBehind: p.isBehind, IsLeft: p.isLeft,
		})
	}
	return n
}

// adopt takes what is newer in another broker's handover.
func (f *groupForecast) adopt(h *handover) {
	for _, t := range h.Losses {
		f.adoptTotal(t)
	}
	for _, n := range h.Notes {
		if n.CheckedMs > f.notes[n.Group].CheckedMs {
			f.notes[n.Group] = n
		}
	}
}

// takeOver returns a group that is new to this coordinator, as the previous one has left it if it has left a note.
// What the group has committed since then is found as after any check.
func (f *groupForecast) takeOver(id string) *watchedGroup {
	n := f.notes[id]
	g := &watchedGroup{
		id: id, lastMemberAt: never, commits: [2]time.Duration{never, never}, isService: n.IsService, deleted: maps.Clone(n.Deleted),
	}
	for _, p := range n.Positions {
		g.positions = append(g.positions, position{
			Position: p.Position, settled: p.Settled, start: p.Start, firstRecord: p.FirstRecord, unread: p.Unread,
			oldest: p.Oldest, waited: p.Waited, activeAt: max(never, f.now-p.Inactive), raise: p.Raise,
			isStalled: p.IsStalled, isBehind: p.IsBehind, isLeft: p.IsLeft, isInherited: true,
		})
	}

	// A coordinator that has restarted recalls the loss that it counted after this note.
	for _, t := range f.losses[id] {
		if t.ChangedMs > n.CheckedMs {
			g.deleted = nil
			for i := range g.positions {
				g.positions[i].start = -1
			}
		}
	}
	return g
}
