package backup

import (
	"time"

	"barnabas/internal/sys/pacing"
)

const (
	roundsPerSweep = 36
	// gracesPerSweep makes the grace period backup.max.lag.ms, unless a short retention needs more sweeps.
	gracesPerSweep = roundsPerSweep / roundsPerLag
)

// sweepSchedule says when a term's next sweep is due. Service.lead owns it.
type sweepSchedule struct {
	interval time.Duration // of the rounds
	period   time.Duration
	backoff  time.Duration // the pause after the next sweep, if that fails
	due      time.Time
}

func newSweepSchedule(interval, retention time.Duration) *sweepSchedule {
	return &sweepSchedule{interval: interval, period: min(retention/4, roundsPerSweep*interval)}
}

// grace returns the least time for which the sources of a merge stay.
func (s *sweepSchedule) grace() time.Duration { return s.period / gracesPerSweep }

// noteEnd sets when the next sweep is due: a period after a success, and at once after a first failure. Further
// failures back off, since the store charges for their listings too.
func (s *sweepSchedule) noteEnd(now time.Time, err error) {
	if err == nil {
		s.due = now.Add(s.period)
		s.backoff = 0
		return
	}
	s.due = now.Add(s.backoff)
	s.backoff = pacing.DoubleFrom(s.backoff, s.interval, s.period)
}
