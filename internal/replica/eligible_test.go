package replica

import (
	"math"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
)

func TestALeaderCommitsNothingUntilTheControllerHasEndedEligibility(t *testing.T) {
	j := &fakeController{maxVersion: 3, down: math.MaxInt}
	p := leading(t, j, config.LatestIBP, time.Hour, 1, 2)
	short := state(0, 1, 6, 1, 2, 3)
	short.ISR = []int32{1} // which suffices for this leader, as after min.insync.replicas was lowered
	wire.SetInt32s(&short.UnknownTags, wire.EligibleTag, 2)
	if codes := apply(t, p.m, 7, 1, p.log.TopicID(), short); codes != "0 0" {
		t.Fatalf(`LeaderAndIsr error codes = %q, want "0 0"`, codes)
	}
	p.put(t, 3)
	<-j.heard
	if hw := p.HighWatermark(); hw != 0 {
		t.Fatalf("high watermark %d, although replica 2 is eligible without these records", hw)
	}
	j.mu.Lock()
	j.down = 0
	j.mu.Unlock()
	untilHighWatermark(t, p, 3)
}
