//go:build interop

package client

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/client"
	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheDeliveryTimeoutDoesNotCountFromTheTimestamp(t *testing.T) {
	c := fixture.Start(t, 1)
	c.Run("topics create dated --partitions 1 --config retention.ms=-1")
	producer := func(timeout time.Duration, lingerMs string) *client.Producer {
		p, err := client.NewProducer(client.Brokers(c.Bootstrap), client.DeliveryTimeout(timeout),
			client.Retries(math.MaxInt32, 50*time.Millisecond),
			client.ProducerProperties(map[string]string{"batch.size": "1024", "compression.type": "gzip", "linger.ms": lingerMs}))
		fixture.Check(t, err)
		t.Cleanup(func() { _ = p.Close(t.Context()) })
		return p
	}

	// The records share batches, except the last ones, which exceed batch.size.
	var records []*client.Record
	var sent, stored []int64
	for i := range 100 {
		timestamp := time.Now().AddDate(0, 0, -1-i%7)
		records = append(records, &client.Record{Topic: "dated", Value: strings.Repeat("x", 10*i), Timestamp: timestamp})
		sent = append(sent, timestamp.UnixMilli())
	}
	fixture.Check(t, producer(time.Minute, "0").Send(c.Context(), records...))
	drain(t, c.Bootstrap, "dated", len(sent), func(r *kgo.Record) { stored = append(stored, r.Timestamp.UnixMilli()) })
	if !slices.Equal(stored, sent) {
		t.Errorf("the topic has the timestamps %v, not %v", stored, sent)
	}

	// This record lingers for longer than its timeout.
	future := &client.Record{Topic: "dated", Value: "x", Timestamp: time.Now().Add(30 * time.Minute)}
	result := make(chan error, 1)
	fixture.Check(t, producer(time.Second, "1100").SendAsync(c.Context(), future, func(r client.Result) { result <- r.Err }))
	if err := <-result; !errors.Is(err, kgo.ErrRecordTimeout) {
		t.Errorf("a record from the future ends with %v", err)
	}
}
