package client

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// minWindow is the queue's first size in bytes, and its smallest.
	minWindow = 128 << 10
	// windowTime is how much of the network's time the queue may hold.
	windowTime = 2 * time.Second
)

// sendWindow is a kgo hook that fits the queue of a producer with delivery.Policy.LargeBatches to the speed
// of its network. A full batch would take longer than a request's timeout on a slow link or under a quota.
type sendWindow struct {
	limiter   *queueLimiter
	maxBytes  int
	throttled atomic.Pointer[time.Time] // until when the queue stays small
}

func newSendWindow(limiter *queueLimiter, maxBytes int) *sendWindow {
	w := &sendWindow{limiter: limiter, maxBytes: maxBytes}
	w.resize(minWindow)
	return w
}

func (w *sendWindow) resize(bytes int) { w.limiter.setMaxBytes(min(max(bytes, minWindow), w.maxBytes)) }

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (w *sendWindow) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, request kgo.BrokerE2E) {
	if key != kmsg.Produce.Int16() || request.Err() != nil {
		return
	}
	if until := w.throttled.Load(); until != nil && time.Now().Before(*until) {
		return
	}

	// A quick request may be small only because the input is slow, so it never shrinks the queue.
	took := max(request.DurationE2E(), time.Millisecond)
	bytes := int(time.Duration(request.BytesWritten) * windowTime / took)
	if took > windowTime || bytes > w.limiter.capacity() {
		w.resize(bytes)
	}
}

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (w *sendWindow) OnBrokerThrottle(_ kgo.BrokerMetadata, interval time.Duration, _ bool) {
	if interval > windowTime {
		w.throttled.Store(new(time.Now().Add(interval + defaultRequestTimeout)))
		w.resize(minWindow)
	}
}
