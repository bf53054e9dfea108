package quorum

import (
	"time"

	"barnabas/internal/sys/wakeup"
)

// The sum of these two must be less than the shortest election timeout, so that a tick which
// starts an election is never deferred.
const (
	// recentHeartbeat is for how long after a heartbeat a follower expects the next one to wake it.
	recentHeartbeat = 2 * tickInterval
	// maxDeferral is for how long it then sleeps at most.
	maxDeferral = 5 * tickInterval
)

// tickSchedule decides when a member ticks. The member's event loop owns it, and runs the ticks
// that are due before each message or call. So a follower that heartbeats wake needs no timer for
// each tick.
type tickSchedule struct {
	timer     *time.Timer
	alarm     time.Time // when timer fires
	next      time.Time // when the next tick is due
	origin    time.Time // sets the phase of the ticks, unless the member leads
	heartbeat time.Time // when the last one restarted Raft's election timeout
}

func newTickSchedule() tickSchedule {
	now := time.Now()
	first := now.Add(tickInterval)
	return tickSchedule{timer: time.NewTimer(tickInterval), alarm: first, next: first, origin: now}
}

// takeDue returns the number of ticks to run now.
func (s *tickSchedule) takeDue(leading bool) int {
	now := time.Now()
	if now.Before(s.next) {
		return 0
	}
	// Only deferred ticks are made up for. A pause of this process must not count against the leader.
	due := 1
	if paused := now.Sub(s.alarm) >= maxDeferral; !paused {
		deferred := min(now.Sub(s.next), s.alarm.Sub(s.next))
		due += int(max(deferred, 0) / tickInterval)
	}
	if leading {
		wait := wakeup.Until(tickInterval)
		s.next = time.Now().Add(wait) // from an earlier reading, it could tick twice for one instant
	} else {
		// Followers that ticked together would often campaign together, and split the vote.
		s.next = now.Add(tickInterval - now.Sub(s.origin)%tickInterval)
	}
	return due
}

// arm sets the timer before the event loop waits.
func (s *tickSchedule) arm(mayDefer bool) {
	now := time.Now()
	alarm := s.next
	switch {
	case mayDefer && now.Sub(s.heartbeat) < recentHeartbeat:
		if s.alarm.After(now) {
			return
		}
		alarm = now.Add(wakeup.Until(maxDeferral))
	case s.alarm.Equal(s.next):
		return
	case s.next.Before(now):
		// takeDue counts the deferred ticks up to the alarm, and a pause from it.
		alarm = now
		if s.alarm.Before(now) {
			alarm = s.alarm
		}
	}
	s.alarm = alarm
	s.timer.Reset(alarm.Sub(now))
}
