package retention

import (
	"testing"
	"time"

	"barnabas/internal/cluster/metadata"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAClockIsTrustedUnlessItIsAnHourAheadOfMostPeers(t *testing.T) {
	const tooOld, silent = time.Duration(1), time.Duration(2)
	for name, c := range map[string]struct {
		peers   []time.Duration // how far each one's clock is from this one's
		trusted bool
	}{
		"alone":                    {nil, true},
		"ahead of both":            {[]time.Duration{-61 * time.Minute, -48 * time.Hour}, false},
		"ahead by less":            {[]time.Duration{-59 * time.Minute, -59 * time.Minute}, true},
		"behind":                   {[]time.Duration{48 * time.Hour, 48 * time.Hour}, true},
		"one of two is behind":     {[]time.Duration{-48 * time.Hour, 0}, true},
		"ahead of two of three":    {[]time.Duration{-2 * time.Hour, 0, -2 * time.Hour}, false},
		"the peers are too old":    {[]time.Duration{tooOld, tooOld}, true},
		"ahead of the one to say":  {[]time.Duration{tooOld, -2 * time.Hour}, false},
		"no peer has responded":    {[]time.Duration{silent, silent}, false},
		"one peer has responded":   {[]time.Duration{silent, 0}, true},
		"an old one has responded": {[]time.Duration{silent, tooOld}, true},
	} {
		clock, now := NewClock(ClockOptions{Metadata: metadata.New(), Replicated: func() bool { return false }}), time.Now()
		update := &kmsg.UpdateMetadataRequest{Version: 7, LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{{ID: 0}}}
		for i, offset := range c.peers {
			id := int32(i + 1)
			update.LiveBrokers = append(update.LiveBrokers, kmsg.UpdateMetadataRequestLiveBroker{ID: id})
			if offset == tooOld {
				clock.mu.readings[id] = reading{received: now}
			} else if offset != silent {
				clock.mu.readings[id] = reading{time: now.Add(offset), received: now}
			}
		}
		clock.o.Metadata.Update(update)
		if got := clock.Trusted(time.Now()); got != c.trusted {
			t.Errorf("%s: clock trusted = %t, want %t", name, got, c.trusted)
		}
	}
}

func TestTheFirstBrokerToStartWaitsForAnotherClock(t *testing.T) {
	clock := NewClock(ClockOptions{Metadata: metadata.New(), Replicated: func() bool { return true }})
	if clock.Trusted(time.Now()) {
		t.Error("trusted while the other replicas are down")
	}
	clock.started = clock.started.Add(-absentPeerWait)
	if !clock.Trusted(time.Now()) {
		t.Error("the wait does not end")
	}
}
