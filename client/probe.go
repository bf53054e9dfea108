package client

import (
	"context"
	"sync"
	"time"

	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/semaphore"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxProbes leaves a request for a live broker while others wait for a dead one.
const maxProbes = 4

// brokerProbe refreshes kgo's list of brokers. Once that lacks a dead broker, kgo stops waiting
// for its responses. kgo's own refresh is one request at a time, which may go to that very broker.
//
// Each request has a goroutine. The owner ends their context, and then waits for running.
type brokerProbe struct {
	kafka   *kgo.Client
	slots   semaphore.Semaphore
	running sync.WaitGroup
}

func newBrokerProbe(kafka *kgo.Client) *brokerProbe {
	return &brokerProbe{kafka: kafka, slots: semaphore.New(maxProbes)}
}

// start sends a request after delay, unless maxProbes are in flight. It does not block.
func (b *brokerProbe) start(ctx context.Context, delay time.Duration) {
	if !b.slots.TryTake() {
		return
	}
	b.running.Go(func() {
		defer b.slots.Release()
		if !pacing.Sleep(ctx, delay) {
			return
		}
		req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}} // nil would mean all
		if _, err := req.RequestWith(ctx, b.kafka); err == nil {
			b.kafka.ForceMetadataRefresh()
		}
	})
}
