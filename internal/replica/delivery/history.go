package delivery

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"barnabas/internal/sys/logburst"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/wakeup"
)

// maxHistories bounds the groups that a history holds. Clients choose their names.
const maxHistories = 1000

// history is what has gone wrong since the broker started. It outlasts the share partitions,
// which close with their last session (invariant 11).
type history struct {
	hasUnlogged wakeup.Signal

	mu struct {
		sync.Mutex // a leaf; guards what follows
		groups     map[string]failures
		unlogged   map[string]int64 // abandoned records, by group
		limit      string           // the last one that a member has reached
		limitAt    time.Time
	}
}

// failures are those of one group, in records.
type failures struct {
	abandoned, deleted, uncopied   int64
	expired, letters               int64
	droppedAt, expiredAt, letterAt time.Time
}

func (f failures) dropped() int64 { return f.abandoned + f.deleted + f.uncopied }

func (h *history) add(group string, n Counts) {
	dropped := n.Abandoned + n.Deleted + n.Uncopied
	if dropped+n.Expired+n.Letters == 0 {
		return
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	f, known := h.mu.groups[group]
	if !known && len(h.mu.groups) >= maxHistories {
		h.evictLocked()
	}

	f.abandoned += n.Abandoned
	f.deleted += n.Deleted
	f.expired += n.Expired
	f.uncopied += n.Uncopied
	f.letters += n.Letters
	if dropped > 0 {
		f.droppedAt = time.Now()
	}
	if n.Letters > 0 {
		f.letterAt = time.Now()
	}
	if n.Expired > 0 {
		f.expiredAt = time.Now()
	}
	h.mu.groups[group] = f

	if n.Abandoned > 0 {
		if h.mu.unlogged == nil {
			h.mu.unlogged = map[string]int64{}
		}
		h.mu.unlogged[group] += n.Abandoned
		h.hasUnlogged.Wake()
	}
}

func (h *history) forget(group string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.mu.groups, group)
}

func (h *history) takeUnlogged() map[string]int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	unlogged := h.mu.unlogged
	h.mu.unlogged = nil
	return unlogged
}

// logAbandoned logs the first drop at once, and those that follow as a sum for each group and interval.
func (m *Manager) logAbandoned() {
	for {
		select {
		case <-m.history.hasUnlogged:
			m.flushAbandoned()
			pacing.Sleep(m.ctx, logburst.Interval)
		case <-m.ctx.Done():
			return
		}
	}
}

func (m *Manager) flushAbandoned() {
	unlogged := m.history.takeUnlogged()
	for _, group := range slices.Sorted(maps.Keys(unlogged)) {
		m.events.Warn("a share group dropped failed records because it has no dead-letter topic", "group", group, "records", unlogged[group])
	}
}

// evictLocked forgets a group that has dropped nothing, or else the one whose last drop is oldest.
// Among equals, the same goes for dead letters.
func (h *history) evictLocked() {
	var oldest string
	for group, f := range h.mu.groups {
		other := h.mu.groups[oldest]
		if oldest == "" || cmp.Or(f.droppedAt.Compare(other.droppedAt), f.letterAt.Compare(other.letterAt)) < 0 {
			oldest = group
		}
	}
	delete(h.mu.groups, oldest)
}

func (h *history) of(group string) failures {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.mu.groups[group]
}

func (h *history) all() map[string]failures {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.mu.groups)
}

// The limits of a broker that keep records from members.
const (
	memoryLimit  = "share_memory"
	sessionLimit = "group.share.max.share.sessions"
)

// limitPeriod is how long a limit counts as reached. Clients retry much sooner.
const limitPeriod = 15 * time.Second

func (h *history) reach(limit string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.limit = limit
	h.mu.limitAt = time.Now()
}

// reached returns the limit that keeps records from some member now, or "".
func (h *history) reached() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.mu.limitAt) >= limitPeriod {
		return ""
	}
	return h.mu.limit
}
