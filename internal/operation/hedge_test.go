package operation

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAReadIsRepeatedOnlyWhileItHangs(t *testing.T) {
	for hung := range int32(maxHedged) {
		synctest.Test(t, func(t *testing.T) {
			var reads atomic.Int32
			start := time.Now()
			served, err := Hedge(t.Context(), func(ctx context.Context) (int32, error) {
				number := reads.Add(1)
				if number <= hung {
					<-ctx.Done()
				}
				return number, ctx.Err()
			})
			if err != nil || served != hung+1 || time.Since(start) != time.Duration(hung)*hedgeDelay {
				t.Errorf("with %d hung brokers: read %d returned %v after %v", hung, served, err, time.Since(start))
			}
		})
	}
}
