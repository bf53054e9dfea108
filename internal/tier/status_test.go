package tier

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestAFormerLeaderIsNotBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		round, end := context.WithCancel(t.Context())
		defer end()
		l := &Log{}
		l.mu.endRound = end

		l.setBehind(round, verifying, true)
		<-time.After(2 * slowTransfer)
		if l.Problem() == nil {
			t.Error("problem of the leader = nil, want verifications that are behind")
		}

		// The round notices its end only at its next request.
		l.interrupt()
		l.setBehind(round, verifying, true)
		<-time.After(2 * slowTransfer)
		if err := l.Problem(); err != nil {
			t.Errorf("problem after the change of leader = %v, want none", err)
		}
	})
}
