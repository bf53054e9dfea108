package api

import (
	"testing"
	"time"

	"barnabas/internal/security/quota"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOnlyRecordsAfterAThrottleKeepAQuotasDebt(t *testing.T) {
	for request, wantThrottled := range map[kmsg.Key]bool{kmsg.Produce: true, kmsg.Metadata: false} {
		now := time.Unix(1e9, 0)
		quotas := quota.NewManager(quota.Options{
			Window:   quota.Window{Samples: 11, Size: time.Second},
			Defaults: map[quota.Kind]float64{quota.Produce: 100_000},
		})
		c := connQuota{client: quotas.Client(nil, "User:alice", "app", now)}
		meter := c.client.Meter(quota.Produce)
		for range 40 {
			meter.Record(900_000, now)
		}

		unmuted := now.Add(26 * time.Second)
		c.mutedLast.Store(&unmuted)
		c.reportWait(request, unmuted)

		if throttled := meter.Record(100, now.Add(30*time.Second)) > 0; throttled != wantThrottled {
			t.Errorf("throttled after a %s request = %t, want %t", request.Name(), throttled, wantThrottled)
		}
	}
}
