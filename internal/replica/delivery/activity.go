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
		Abandoned: f.abandoned, Deleted: f.deleted, Expired: f.expired,
		Dropping: now.Sub(f.droppedAt) < dropPeriod,
		Expiring: now.Sub(f.expiredAt) < max(expiryPeriod, 2*m.o.Config(group).LockDuration),
		Limit:    m.history.reached(),
	}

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

// Dropped returns the records that each group has dropped here. A group that is being served
// has an entry before its first drop, so that a monitor sees the increase.
func (m *Manager) Dropped() map[string]int64 {
	dropped := map[string]int64{}
	m.mu.Lock()
	for group := range m.mu.groups {
		if len(dropped) < maxHistories {
			dropped[group] = 0
		}
	}
	m.mu.Unlock()

	for group, f := range m.history.all() {
		dropped[group] = f.dropped()
	}
	return dropped
}
