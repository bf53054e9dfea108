package replica

import (
	"testing"
	"time"

	"barnabas/internal/config"
)

func TestHighWatermarkWaitsForAFailingFollowerOnlyInTheISR(t *testing.T) {
	p := leading(t, &fakeController{maxVersion: 3}, config.LatestIBP, time.Hour, 1, 2)
	expect := func(want int64, when string) {
		t.Helper()
		if hw := p.HighWatermark(); hw != want {
			t.Fatalf("high watermark %d %s, want %d", hw, when, want)
		}
	}
	for end := int64(1); end <= 2; end++ { // follower 3 stays one fetch behind
		p.put(t, 1)
		p.fetchedBy(2, end)
		p.fetchedBy(3, end-1)
	}
	p.put(t, 2)
	p.fetchedBy(2, 3)
	expect(2, "while follower 3 is about to join")
	p.m.SetFailing([]int32{2, 3})
	expect(3, "once both are failing")
}
