package console

import (
	"context"
	"errors"
	"sync"
	"time"

	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// fetchWait is the least that the client allows. A broker waits that long only if it can deliver nothing yet.
	fetchWait = 10 * time.Millisecond
	// A worker without a job pauses between its polls, for a tenth of the time since the last job.
	minPause, maxPause = 2 * time.Millisecond, 100 * time.Millisecond
)

// jobSearch finds a worker's next job. The client asks one broker at a time, so a broker without a job must
// respond at once, or it would delay those of the others. The client would then ask without end, so the search
// ends each poll that has been through all brokers, and pauses. The client fetches only during a poll.
type jobSearch struct {
	mu struct {
		sync.Mutex                    // a leaf; the client's goroutines take it too
		end        context.CancelFunc // of the latest poll
		asked      map[int32]bool     // the brokers that it has sent a fetch to
		idle       bool               // it ends after one broker, which spares a large cluster
	}
}

func (s *jobSearch) options() []kgo.Opt {
	return []kgo.Opt{kgo.WithHooks(s), kgo.FetchMinBytes(0), kgo.FetchMaxWait(fetchWait)}
}

// await polls for one job, since the next poll would accept another that has not run.
func (s *jobSearch) await(ctx context.Context, k *kgo.Client) kgo.Fetches {
	for began := time.Now(); ; {
		fetches := s.poll(ctx, k, pauseAfter(time.Since(began)) == maxPause)
		if ctx.Err() != nil || !errors.Is(fetches.Err0(), context.Canceled) || fetches.NumRecords() > 0 {
			return fetches
		}
		pacing.Sleep(ctx, pauseAfter(time.Since(began))) // the next poll reports the end of ctx
	}
}

func pauseAfter(withoutJob time.Duration) time.Duration {
	return min(max(withoutJob/10, minPause), maxPause)
}

func (s *jobSearch) poll(ctx context.Context, k *kgo.Client, idle bool) kgo.Fetches {
	ctx, end := context.WithCancel(ctx)
	defer end()

	s.mu.Lock()
	s.mu.end, s.mu.asked, s.mu.idle = end, map[int32]bool{}, idle
	s.mu.Unlock()
	return k.PollRecords(ctx, 1)
}

// OnBrokerWrite implements kgo.HookBrokerWrite. A fetch shows that the previous one has brought no job.
func (s *jobSearch) OnBrokerWrite(broker kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if key != kmsg.ShareFetch.Int16() || s.mu.end == nil {
		return
	}
	if s.mu.asked[broker.NodeID] || s.mu.idle && len(s.mu.asked) > 0 {
		s.mu.end()
	}
	s.mu.asked[broker.NodeID] = true
}
