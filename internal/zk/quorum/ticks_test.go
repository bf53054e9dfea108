package quorum

import (
	"testing"
	"testing/synctest"
	"time"
)

// follow acts as a follower's event loop for a duration, and counts its ticks and timer firings.
func follow(s *tickSchedule, heartbeats <-chan time.Time, d time.Duration) (ticks, firings int) {
	for end := time.After(d); ; {
		s.arm(true)
		select {
		case <-end:
			return ticks, firings
		case <-s.timer.C:
			firings++
		case s.heartbeat = <-heartbeats:
		}
		ticks += s.takeDue(false)
	}
}

func TestHeartbeatsReplaceAFollowersTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		elapse(30 * time.Millisecond)
		s := newTickSchedule()
		elapse(30 * time.Millisecond)
		heartbeats := time.Tick(tickInterval)
		follow(&s, heartbeats, time.Second+time.Millisecond)
		if ticks, firings := follow(&s, heartbeats, 10*time.Second); ticks != 100 || firings != 20 {
			t.Errorf("%d ticks and %d timer firings in 10 s, want 100 and 20", ticks, firings)
		}
	})
}

func TestTicksAreOnTimeWhenAnElectionCanStart(t *testing.T) {
	for heard := time.Second; heard < 2*time.Second; heard += tickInterval {
		synctest.Test(t, func(t *testing.T) {
			elapse(30 * time.Millisecond)
			s := newTickSchedule()
			elapse(time.Millisecond)
			before, _ := follow(&s, time.Tick(tickInterval), heard+time.Millisecond)
			after, _ := follow(&s, nil, (electionTicks-1)*tickInterval)
			if want := int(time.Since(s.origin) / tickInterval); before+after != want {
				t.Errorf("heartbeats for %v: %d ticks, want %d", heard, before+after, want)
			}
			if phase := s.alarm.Sub(s.origin) % tickInterval; phase != 0 {
				t.Errorf("heartbeats for %v: the next tick is %v off the member's own phase", heard, phase)
			}
		})
	}
}

// A follower that has applied a new epoch runs an overdue tick at once, to send its reports.
func TestTicksGoOnIfTheLeaderFallsSilentAfterAnOverdueTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTickSchedule()
		elapse(tickInterval / 2)
		before, _ := follow(&s, time.Tick(tickInterval), time.Second+3*tickInterval/4)
		s.arm(false)
		<-s.timer.C
		before += s.takeDue(false)
		after, _ := follow(&s, nil, (electionTicks-1)*tickInterval)
		if want := int(time.Since(s.origin) / tickInterval); before+after != want {
			t.Errorf("%d ticks, want %d", before+after, want)
		}
	})
}

func TestPauseOfAFollowerCountsAsOneTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTickSchedule()
		follow(&s, time.Tick(tickInterval), time.Second+time.Millisecond)
		elapse(electionTicks * tickInterval)
		if ticks := s.takeDue(false); ticks != 1 {
			t.Errorf("%d ticks after the pause", ticks)
		}
	})
}

func TestIdleQuorumWritesLittleBesidesHeartbeats(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		c.startAll()
		elapse(2 * time.Second)
		before := c.net.writes.Load()
		elapse(10 * time.Second)
		const (
			heartbeats = 2 * 2 * 100 // to each follower, and back
			reports    = 6 * 10      // on each link
			echoes     = 6 * 20
			pings      = 2 * 10 // between the followers
			most       = heartbeats + reports + echoes + pings
		)
		if writes := c.net.writes.Load() - before; writes < heartbeats || writes > most {
			c.Errorf("%d writes in 10 s, want %d to %d", writes, heartbeats, most)
		}
	})
}
