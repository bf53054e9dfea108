package retention

import (
	"slices"
	"time"
)

// peerTimes is what the peers' valid clocks showed at one moment. It is immutable, so a stamp
// takes no lock. It says nothing of this broker's clock, which may step at any time. If all clocks step at once, as when
// a laptop wakes, it is behind until the peers were asked again, so a new OAuth token may count as not yet valid.
type peerTimes struct {
	at time.Time // for its monotonic reading
	// A majority of all clocks showed earliest or later, and a majority showed latest or earlier.
	// A single peer is no majority, and both are its time.
	earliest, latest time.Time
	isMajority       bool
}

// summarize returns nil if no peer has reported a valid time.
func summarize(readings map[int32]reading, at time.Time) *peerTimes {
	var times []time.Time
	for _, r := range readings {
		if !r.time.IsZero() {
			times = append(times, r.timeAt(at))
		}
	}
	if len(times) == 0 {
		return nil
	}
	if len(times) == 1 {
		return &peerTimes{at: at, earliest: times[0], latest: times[0]}
	}

	slices.SortFunc(times, time.Time.Compare)
	majority := (len(times)+1)/2 + 1 // of the peers and this broker
	return &peerTimes{at: at, earliest: times[len(times)-majority], latest: times[majority-1], isMajority: true}
}

// Stamp returns the time to store for a reading of time.Now (invariant 4). That is the reading
// itself unless this broker's clock is wrong. A corrected time has no monotonic reading, so it
// is unfit for timeouts. Stamp does not block, lock or allocate.
func (c *Clock) Stamp(at time.Time) time.Time {
	if corrected, wrong := c.correct(at, at); wrong {
		return corrected
	}
	return at
}

// correct returns the peers' time if wall, which this broker's clock showed at a moment, is wrong.
func (c *Clock) correct(wall, at time.Time) (corrected time.Time, wrong bool) {
	peers := c.peerTimes.Load()
	if peers == nil || !peers.isMajority && c.IsValid(wall) {
		return time.Time{}, false
	}

	elapsed := at.Sub(peers.at)
	then := wall.UnixMilli() - elapsed.Milliseconds()
	switch {
	case peers.earliest.UnixMilli()-then >= maxSkew.Milliseconds(), !c.IsValid(wall):
		return peers.earliest.Add(elapsed), true
	case then-peers.latest.UnixMilli() >= maxSkew.Milliseconds():
		return peers.latest.Add(elapsed), true
	}
	return time.Time{}, false
}

// IsValid reports whether a right clock can show a time.
func (c *Clock) IsValid(t time.Time) bool { return !t.Before(c.o.ValidFrom) }

// Await returns once the peers have been asked for the first time, or after askTimeout. It must
// not be called with a lock, or by what responds to or authenticates a peer.
func (c *Clock) Await() {
	if c.hasAsked.Load() {
		return
	}

	timeout := time.NewTimer(askTimeout)
	defer timeout.Stop()
	select {
	case <-c.asked:
	case <-timeout.C:
	}
}

// Now returns the Stamp of the present, after Await.
func (c *Clock) Now() time.Time {
	c.Await()
	return c.Stamp(time.Now())
}

// Behind reports whether a time from this broker's clock is invalid, or an hour behind a majority
// that includes a live broker (invariant 5).
func (c *Clock) Behind(now time.Time) bool {
	if !c.IsValid(now) {
		return true
	}

	corrected, wrong := c.correct(now, time.Now())
	return wrong && corrected.After(now) && slices.ContainsFunc(c.liveSkews(now), isBehind)
}

// TrustsStamp is Trusted for a result of Stamp. A single peer's time is good enough to stamp
// with, but nothing is deleted by it. It does not block.
func (c *Clock) TrustsStamp(stamp time.Time) bool {
	own := c.o.Now()
	if peers := c.peerTimes.Load(); peers != nil && !peers.isMajority && !c.IsValid(own) {
		return false
	}
	return c.Trusted(own) && c.Trusted(stamp)
}

// Expired reports whether something that is kept for a period from a stored time may be deleted.
// An invalid time never expires, since its age is unknown. It calls Await.
func (c *Clock) Expired(stored time.Time, period time.Duration) bool {
	now := c.Now()
	return c.IsValid(stored) && now.Sub(stored) > period && c.TrustsStamp(now)
}
