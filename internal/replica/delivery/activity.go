package delivery

import (
	"context"
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
)

// ActivityCommand takes the id of a share group, and returns an [Activity].
const ActivityCommand = "share.activity"

var _ = command.Define[string](command.Spec{
	Name: ActivityCommand, Access: command.Anyone,
	Summary: "Counts a share group's locked, delayed and dropped records on one broker. It needs Describe on the group.",
})

// Activity counts a share group's records on one broker.
type Activity struct {
	Locked         int64 `json:"locked"`
	Delayed        int64 `json:"delayed"` // by the backoff
	PendingLetters int64 `json:"pendingLetters"`

	// These are totals since the broker started. See [Counts].
	Abandoned int64 `json:"abandoned"`
	Deleted   int64 `json:"deleted"`
	Expired   int64 `json:"expired"`

	Dropping bool   `json:"dropping"`        // within dropPeriod
	Expiring bool   `json:"expiring"`        // within expiryPeriod, or two lock durations
	Limit    string `json:"limit,omitempty"` // of the broker, if a member of any group has just reached one
}

const (
	dropPeriod   = time.Hour
	expiryPeriod = 5 * time.Minute
)

// ServeActivity handles ActivityCommand.
func (m *Manager) ServeActivity(_ context.Context, caller command.Caller, group string) (Activity, error) {
	if !caller.MayDescribe(command.Group, group) {
		return Activity{}, wire.GroupAuthorizationFailed
	}

	now := time.Now()
	f := m.history.of(group)
	a := Activity{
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
