package delivery

import (
	"context"
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
)

const (
	dropPeriod   = time.Hour
	expiryPeriod = 5 * time.Minute
)

// ServeActivity handles adminreq.ShareActivityCommand.
func (m *Manager) ServeActivity(_ context.Context, caller command.Caller, group string) (adminreq.ShareActivity, error) {
	if !caller.MayDescribe(command.Group, group) {
		return adminreq.ShareActivity{}, wire.GroupAuthorizationFailed
	}

	now := time.Now()
	f := m.history.of(group)
	a := adminreq.ShareActivity{
		Abandoned: f.abandoned, Deleted: f.deleted, Uncopied: f.uncopied, Expired: f.expired,
		Dropping: now.Sub(f.droppedAt) < dropPeriod,
		Expiring: now.Sub(f.expiredAt) < max(expiryPeriod, 2*m.o.Config(group).LockDuration),
		Limit:    m.history.reached(),
	}
	a.DelayMillis = m.Delay(group).Milliseconds()

	m.mu.Lock()
	partitions := slices.Collect(maps.Values(m.mu.groups[group]))
	m.mu.Unlock()
	for _, p := range partitions {
		if !caller.MayDescribe(command.Topic, p.Replica.Topic) {
			continue
		}
		p.mu.Lock()
		a.Locked += p.mu.w.acquired
		a.Delayed += p.mu.w.delayed(now)
		a.PendingLetters += p.mu.w.archiving
		p.mu.Unlock()
	}
	return a, nil
}

// FirstWaiting returns the first offset from a group's start offset on that is neither finished nor locked.
func (m *Manager) FirstWaiting(k Key, start int64) int64 {
	m.mu.Lock()
	p := m.mu.groups[k.Group][k]
	m.mu.Unlock()
	if p == nil {
		return start
	}

	// A window without locks may be from before a reset of the group's offsets.
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.w.acquired == 0 {
		return start
	}
	return max(start, p.mu.w.firstWaiting())
}

// IsBusy reports whether a member holds a record of a share partition, or one waits for its next attempt or
// its dead letter. The start offset then stands still although the members do their part.
func (m *Manager) IsBusy(k Key) bool {
	m.mu.Lock()
	p := m.mu.groups[k.Group][k]
	m.mu.Unlock()
	if p == nil {
		return false
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.w.acquired > 0 || p.mu.w.archiving > 0 || p.mu.w.delayed(time.Now()) > 0
}

// Deleted counts the records that this broker's logs have deleted before a group finished them, since it started.
func (m *Manager) Deleted(group string) int64 { return m.history.of(group).deleted }

// Failed counts the records of a group that no member has accepted. One whose letter lacks the copy is in both numbers.
type Failed struct {
	Dropped, DeadLetters int64
}

// Failures returns what has failed here, by group. A group that is being served has an entry
// before its first failure, so that a monitor sees the increase.
func (m *Manager) Failures() map[string]Failed {
	failed := map[string]Failed{}
	m.mu.Lock()
	for group := range m.mu.groups {
		if len(failed) < maxHistories {
			failed[group] = Failed{}
		}
	}
	m.mu.Unlock()

	for group, f := range m.history.all() {
		failed[group] = Failed{Dropped: f.dropped(), DeadLetters: f.letters}
	}
	return failed
}
