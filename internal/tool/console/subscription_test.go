package console

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAMetadataRequestThatHangsHoldsUpNoRecordsOfANamedTopic(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithTopic("jobs", 1))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)

	var hangs atomic.Bool
	hang := raw.Intercept(func(key kmsg.Key, _ []byte) error {
		if key == kmsg.Metadata && hangs.Load() {
			<-ctx.Done()
		}
		return nil
	})
	k, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.ConsumeTopics("jobs"), hang)
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	defer cancel()

	if err := k.ProduceSync(ctx, &kgo.Record{Topic: "jobs"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	real.Until(t, time.Minute, "the record is fetched", func() bool { return k.BufferedFetchRecords() == 1 })

	hangs.Store(true)
	topic := newSubscription(k, &consoleConsumer{topic: "jobs"})
	topic.lookUpInBackground(ctx)
	if fetches := topic.poll(ctx); fetches.NumRecords() != 1 {
		t.Errorf("poll returned %d records (%v), want 1", fetches.NumRecords(), fetches.Err())
	}
}
