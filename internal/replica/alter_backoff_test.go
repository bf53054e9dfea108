package replica

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// Two rejected changes that wake the queue for each other would never pause.
func TestARejectedISRChangeBacksOffDespiteOtherWakeups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := &fakeController{maxVersion: 3, codes: []wire.Code{wire.IneligibleReplica}}
		p := leadingOn(t, vfs.NewMem(), j, config.V3_0IV0, time.Hour, 1, 2)
		p.fetchedBy(3, 0)
		synctest.Wait()
		p.m.isr.signal()
		synctest.Wait()
		if slices.Contains(p.View().ISR, 3) {
			t.Fatal("the change was proposed again without a pause")
		}
		untilISR(t, p, 1, 2, 3)
	})
}
