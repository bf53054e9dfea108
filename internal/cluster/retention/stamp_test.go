package retention

import (
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/cluster/metadata"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	day    = 24 * time.Hour
	in1970 = -30 * 365 * day // from synctest's 2000
)

// clockAmong returns a clock that is off by own, and has heard from live peers that are off by these.
func clockAmong(own time.Duration, peers ...time.Duration) *Clock {
	c := NewClock(ClockOptions{
		Metadata: metadata.New(), Replicated: func() bool { return false },
		Now: func() time.Time { return time.Now().Add(own) }, ValidFrom: time.Now().AddDate(-5, 0, 0),
	})
	for i, offset := range peers {
		c.store([]int32{int32(i + 1)}, []reading{{time: time.Now().Add(offset), received: time.Now()}})
	}
	if len(peers) > 0 {
		setLivePeers(c, len(peers))
	}
	return c
}

// setLivePeers leaves the clock's own broker, which is 0, and the first n peers in the metadata.
func setLivePeers(c *Clock, n int) {
	update := &kmsg.UpdateMetadataRequest{Version: 7}
	for id := range int32(n + 1) {
		update.LiveBrokers = append(update.LiveBrokers, kmsg.UpdateMetadataRequestLiveBroker{ID: id})
	}
	c.o.Metadata.Update(update)
}

func TestPeersThatHaveLeftSuspendDeletionButRaiseNoProblem(t *testing.T) {
	const step = 8 * time.Hour
	type offsets = []time.Duration
	for name, c := range map[string]struct {
		own                    time.Duration
		peers                  offsets
		live                   int
		ahead, behind, deletes bool
	}{
		"ahead of two that left":          {own: step, peers: offsets{0, 0}},
		"behind two that left":            {own: -step, peers: offsets{0, 0}, deletes: true},
		"the live peer has stepped too":   {own: step, peers: offsets{step, 0, 0, 0}, live: 1},
		"ahead of a live peer as well":    {own: step, peers: offsets{0, 0}, live: 1, ahead: true},
		"behind a live peer as well":      {own: -step, peers: offsets{0, 0}, live: 1, behind: true, deletes: true},
		"only the live peer is different": {peers: offsets{-step, 0}, live: 1, deletes: true},
		"in 1970 after the others left":   {own: in1970, peers: offsets{0, 0}, behind: true, deletes: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			clock := clockAmong(c.own, c.peers...)
			setLivePeers(clock, c.live)

			own := clock.o.Now()
			got := [...]bool{clock.Ahead(own), clock.Behind(own), clock.Trusted(own)}
			if want := [...]bool{c.ahead, c.behind, c.deletes}; got != want {
				t.Errorf("%s: ahead, behind and deletes = %v, want %v", name, got, want)
			}
		})
	}
}

func TestStampsFollowTheMajority(t *testing.T) {
	type offsets = []time.Duration
	for name, c := range map[string]struct {
		own                    time.Duration
		peers                  offsets
		stamp                  time.Duration
		ahead, behind, deletes bool
	}{
		"alone":                    {own: 8 * day, stamp: 8 * day, deletes: true},
		"alone in 1970":            {own: in1970, stamp: in1970, behind: true, deletes: true},
		"off by less than an hour": {own: -59 * time.Minute, peers: offsets{0, 0}, stamp: -59 * time.Minute, deletes: true},
		"an hour behind":           {own: -time.Hour, peers: offsets{0, 0}, behind: true, deletes: true},
		"an hour ahead":            {own: time.Hour, peers: offsets{0, 0}, ahead: true},
		"in 1970":                  {own: in1970, peers: offsets{0, 0}, behind: true, deletes: true},
		"in 1970 with one peer":    {own: in1970, peers: offsets{0}, behind: true},
		"in 1970 like one peer":    {own: in1970, peers: offsets{in1970, 0}, behind: true},
		"the only peer is in 1970": {peers: offsets{in1970}, deletes: true},
		"both peers are in 1970":   {peers: offsets{in1970, in1970}, deletes: true},
		"one peer is ahead":        {peers: offsets{0, 8 * day}, deletes: true},
		"one peer is behind":       {peers: offsets{-8 * day, 0}, deletes: true},
		"an hour from one peer":    {own: -5 * time.Minute, peers: offsets{0, 59 * time.Minute}, stamp: -5 * time.Minute, deletes: true},
		"behind the only peer":     {own: -8 * day, peers: offsets{0}, stamp: -8 * day, deletes: true},
		"ahead of the only peer":   {own: 8 * day, peers: offsets{0}, stamp: 8 * day, ahead: true},
		"two against two":          {peers: offsets{0, day, day}, deletes: true},
		"two against three":        {own: -day, peers: offsets{0, -day, 0, 0}, behind: true, deletes: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			clock := clockAmong(c.own, c.peers...)
			<-time.After(time.Minute) // readings age

			own := clock.o.Now()
			stamp, wrong := clock.correct(own, time.Now())
			if !wrong {
				stamp = own
			}
			if got := time.Until(stamp); got != c.stamp {
				t.Errorf("%s: the stamp is off by %v, want %v", name, got, c.stamp)
			}
			got := [...]bool{clock.Ahead(own), clock.Behind(own), clock.TrustsStamp(stamp)}
			if want := [...]bool{c.ahead, c.behind, c.deletes}; got != want {
				t.Errorf("%s: ahead, behind and deletes = %v, want %v", name, got, want)
			}
		})
	}
}

func TestASlowResponseDoesNotSetStampsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := clockAmong(0, day, day)
		want := clock.Stamp(time.Now())
		clock.store([]int32{1}, []reading{{time: want.Add(-time.Second), received: time.Now()}})
		if got := clock.Stamp(time.Now()); !got.Equal(want) {
			t.Errorf("stamp = %v, want %v", got, want)
		}
	})
}

func TestStampsWaitForTheFirstRoundWithinALimit(t *testing.T) {
	for name, c := range map[string]struct {
		own         time.Duration
		hasMetadata bool
		want        time.Duration
	}{
		"a single node":    {0, true, 0},
		"an invalid clock": {in1970, true, firstRoundTimeout},
		"a silent cluster": {0, false, 2 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			clock := clockAmong(c.own)
			if c.hasMetadata {
				clock.o.Metadata.Update(&kmsg.UpdateMetadataRequest{Version: 7, LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{{ID: 0}}})
			}
			go clock.askFirst(t.Context())

			began := time.Now()
			clock.Await()
			if got := time.Since(began); got != c.want {
				t.Errorf("%s: waited %v, want %v", name, got, c.want)
			}
		})
	}
}

func TestOnlyARightClockExpiresAValidTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		right, ahead := clockAmong(0, 0, 0), clockAmong(40*day, 0, 0)
		ago := func(d time.Duration) time.Time { return time.Now().Add(-d) }
		got := [...]bool{
			right.Expired(ago(31*day), 30*day), right.Expired(ago(29*day), 30*day),
			right.Expired(ago(-in1970), 30*day), ahead.Expired(ago(31*day), 30*day),
		}
		if want := [...]bool{true, false, false, false}; got != want {
			t.Errorf("old, recent, from 1970, and old on a clock that is ahead: expired = %v, want %v", got, want)
		}
	})
}

// clockAfterARound is as in a running cluster of three whose clocks are right.
func clockAfterARound() *Clock {
	clock := clockAmong(0, 0, 0)
	clock.hasAsked.Store(true)
	return clock
}

func TestAStampTakesNoLockAndAllocatesNothing(t *testing.T) {
	clock := clockAfterARound()
	clock.mu.Lock()
	defer clock.mu.Unlock()
	if got := testing.AllocsPerRun(100, func() { clock.Now() }); got != 0 {
		t.Errorf("allocations = %v, want 0", got)
	}
}

// BenchmarkStamp measures what a produce request pays.
func BenchmarkStamp(b *testing.B) {
	clock, received := clockAfterARound(), time.Now()
	for b.Loop() {
		clock.Await()
		clock.Stamp(received)
	}
}
