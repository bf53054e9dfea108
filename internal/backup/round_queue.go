package backup

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/sys/spread"
)

const (
	// A round sends each leader firstRequests at a time, and up to maxRequests if its store is fast.
	// That leaves some of the connections between two brokers to cuts.
	firstRequests = 4
	maxRequests   = 12
	// requestTime is how long a request for several chunks should take. It is far below request.timeout.ms.
	requestTime = 4 * time.Second
	// chunksPerUpload bounds a request, as a multiple of what its leader uploads at once.
	chunksPerUpload = 4
)

// queue gives the partitions of one leader a request each in turn, so that a backlog delays no other partition.
type queue struct {
	leader   int32
	tasks    chan *task
	deadline time.Time              // after it, no partition is queued again, unless the round is paced
	failure  atomic.Pointer[string] // set after the deadline, it spares the rest a timeout each
	workers  sync.WaitGroup
	fast     atomic.Int64 // counts the responses that have asked for another worker
}

// uploadFrom runs the tasks of one leader, those with the oldest copies first. It begins by packing the quiet
// partitions, where packTasks allows that. While the round is paced, the partitions that may expire then go before
// the others, without pacing.
func (r *round) uploadFrom(ctx context.Context, leader int32, tasks []*task) {
	slices.SortStableFunc(tasks, func(a, b *task) int { return a.state.CompleteAt.Compare(b.state.CompleteAt) })
	tasks = r.packTasks(ctx, leader, tasks)

	// They need a queue of their own, since paced tasks occupy its workers while they wait.
	if r.pace.active() {
		var expiring []*task
		expiring, tasks = splitExpiring(tasks)
		r.runQueue(ctx, leader, expiring, time.Time{})
	}
	r.runQueue(ctx, leader, tasks, r.pace.deadline)
}

// runQueue sends the tasks' requests to a leader, and returns when its workers have ended. It spreads the requests
// until pacedUntil, and does not delay them once that time has passed or the round is urgent.
func (r *round) runQueue(ctx context.Context, leader int32, tasks []*task, pacedUntil time.Time) {
	q := &queue{leader: leader, tasks: make(chan *task, len(tasks))}
	q.deadline = time.Now().Add(min(r.interval(), maxUploadTime))
	pacer := spread.New()
	for _, t := range tasks {
		t.job = pacer.Add(t.backlog(), pacedUntil, r.pace.urgent)
		q.tasks <- t
	}

	for range firstRequests {
		q.workers.Go(func() { r.work(ctx, q) })
	}
	q.workers.Wait()
}

// work takes tasks until the queue is empty.
func (r *round) work(ctx context.Context, q *queue) {
	for {
		select {
		case t := <-q.tasks:
			r.send(ctx, q, t)
		default:
			return
		}
	}
}

// send makes a task's next request, unless the queue has failed or the round postpones the task. A task that needs
// another is queued again, or left to a later round if this one has ended or is out of time. A failed request becomes
// the partition's problem, and is not repeated in this round. A fast response may add a worker to the queue.
func (r *round) send(ctx context.Context, q *queue, t *task) {
	if failure := q.failure.Load(); failure != nil {
		t.state.Problem = *failure
		return
	}

	request := t.awaitStart(ctx)
	if r.postpones(t) {
		r.unfinished.Store(true)
		return
	}

	var response uploadResponse
	began := time.Now()
	err := r.callLeader(ctx, q.leader, uploadCommand, request, &response)
	took := time.Since(began)
	if expiresInPacedQueue := response.Expiring && response.More && !t.expiring; err != nil || expiresInPacedQueue {
		r.pace.hurried.Store(true)
	} else {
		r.pace.observe(response)
	}

	late := time.Now().After(q.deadline) && !r.pace.active()
	if err != nil {
		failure := fmt.Sprintf("broker %d: %v", q.leader, err)
		t.state.Problem = failure
		if late {
			q.failure.Store(&failure)
		}
		return
	}

	t.request.Chunks = response.nextChunks(took)
	storeIsFast := t.request.Chunks > 1
	if storeIsFast && firstRequests+int(q.fast.Add(1)) <= min(response.Uploads, maxRequests) {
		q.workers.Go(func() { r.work(ctx, q) })
	}

	t.measure(response, took)
	switch more := t.apply(response); {
	case !more:
		t.job.Close()
	case late || r.hasEnded():
		r.unfinished.Store(true)
	default:
		t.job.SetBacklog(t.backlog())
		q.tasks <- t
	}
}

// nextChunks returns how many chunks fit into requestTime at the rate of this response, up to chunksPerUpload times the
// leader's concurrent uploads. Where the network is the limit, concurrency gains nothing, and a larger request could
// time out. The result is 0 for a leader that lacks the option.
func (r *uploadResponse) nextChunks(took time.Duration) int {
	bytesPerSecond := float64(r.Bytes) / max(took, time.Millisecond).Seconds()
	return min(int(bytesPerSecond*requestTime.Seconds()/chunkBytes), chunksPerUpload*r.Uploads)
}
