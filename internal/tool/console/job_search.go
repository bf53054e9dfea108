package console

import (
	"context"
	"errors"
	"sync"
	"time"

	"barnabas/internal/sys/wakeup"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// fetchWait is the least that the client allows. It is also the pause between the fetches that find no job.
	fetchWait = 10 * time.Millisecond
	// A worker that has had no job for idleAfter pauses for idlePause instead.
	idleAfter = time.Second
	idlePause = 100 * time.Millisecond
)

// jobSearch finds a worker's next job. The client asks one broker at a time, so a broker without a job must
// respond at once, or it would delay the jobs of the others. The client would then ask without end. But it
// fetches only during a poll, so the search ends its polls and pauses between them.
type jobSearch struct {
	arrived wakeup.Signal // a fetch that outlasted its poll has brought a job

	mu struct {
		sync.Mutex                    // a leaf; the client's goroutines take it too
		end        context.CancelFunc // of the latest poll, or nil
		asked      map[int32]bool     // the brokers that it has sent a fetch to; nil if it is to send only one
	}
}

func newJobSearch() *jobSearch { return &jobSearch{arrived: wakeup.NewSignal()} }

func (s *jobSearch) options() []kgo.Opt {
	return []kgo.Opt{kgo.WithHooks(s), kgo.FetchMinBytes(0), kgo.FetchMaxWait(fetchWait)}
}

// await polls for one job, since the next poll would accept another that has not run.
// Its first poll asks every broker, and each further one the next broker.
func (s *jobSearch) await(ctx context.Context, k *kgo.Client) kgo.Fetches {
	began := time.Now()
	for asked := map[int32]bool{}; ; asked = nil {
		fetches := s.poll(ctx, k, asked)
		if ctx.Err() != nil || !errors.Is(fetches.Err0(), context.Canceled) || fetches.NumRecords() > 0 {
			return fetches
		}

		pause := fetchWait
		if time.Since(began) >= idleAfter {
			pause = idlePause
		}
		select {
		case <-time.After(pause):
		case <-s.arrived:
		case <-ctx.Done(): // the next poll reports it
		}
	}
}

func (s *jobSearch) poll(ctx context.Context, k *kgo.Client, asked map[int32]bool) kgo.Fetches {
	ctx, end := context.WithCancel(ctx)
	defer end()

	s.mu.Lock()
	s.mu.end, s.mu.asked = end, asked
	s.mu.Unlock()
	return k.PollRecords(ctx, 1)
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (s *jobSearch) OnBrokerWrite(broker kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case key != kmsg.ShareFetch.Int16() || s.mu.end == nil:
	case s.mu.asked == nil || s.mu.asked[broker.NodeID]:
		s.mu.end()
	default:
		s.mu.asked[broker.NodeID] = true
	}
}

// OnFetchRecordBuffered implements kgo.HookFetchRecordBuffered.
func (s *jobSearch) OnFetchRecordBuffered(*kgo.Record) { s.arrived.Wake() }
