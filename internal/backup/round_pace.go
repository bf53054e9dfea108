package backup

import (
	"cmp"
	"context"
	"math"
	"sync/atomic"
	"time"

	"barnabas/internal/sys/spread"
)

// The controller spreads a round's requests over the interval, with a spread.Pacer for each leader. Leaders
// serve each request at once, so pacing times out none, and works with leaders and controllers of any release.

const (
	// maxPacedTime is half of the ten minutes for which brokers keep the records of a cut.
	maxPacedTime = 5 * time.Minute
	// pacedRequestTime is how much of a partition's rate one request covers, if the store is that fast.
	pacedRequestTime = 500 * time.Millisecond
	// assumedOffsetBytes stands in until a response has shown the size of a partition's records. Without any
	// backlog, the first uploads of all such partitions would start together.
	assumedOffsetBytes = 1 << 10
)

// roundPace says how long a round spreads its uploads. Its workers share it.
type roundPace struct {
	deadline time.Time
	wanted   func() bool // somebody waits for the round's end
	hurried  atomic.Bool // an upload has failed, a disk is filling, or a paced partition may expire
}

// paceDeadline returns when the last upload for a cut should have started. began is the start of the round that took
// the cut, and pointBegan is the same for the last complete cut, or zero. A cut that was taken late gets that much less
// time, so that more than an interval of backup.max.lag.ms remains for failures. A zero pointBegan gives a deadline in
// the past, so nothing is paced.
func paceDeadline(began, pointBegan time.Time, interval time.Duration) time.Time {
	scheduled := pointBegan.Add(interval)
	if began.Before(scheduled) {
		scheduled = began
	}
	return scheduled.Add(min(spread.Window(interval), maxPacedTime))
}

// planPace sets how long the round spreads its uploads, and must run after beginCut. A round for deletions is not
// paced. Neither is one without a cut, which has no target from which to estimate its backlog.
func (r *round) planPace() {
	if r.pending != nil && !r.isForDeletions() {
		r.pace.deadline = paceDeadline(r.cutBegan, r.pointBegan, r.interval())
	}

	pointBegan := r.pointBegan
	r.pace.wanted = func() bool {
		asked := r.askedAt.Load()
		return (asked != nil && asked.After(pointBegan)) || r.hasEnded() || !r.o.IsController()
	}
}

func (p *roundPace) urgent() bool { return p.hurried.Load() || p.wanted() }

// active reports whether uploads may still be held back.
func (p *roundPace) active() bool { return time.Now().Before(p.deadline) && !p.urgent() }

// observe ends the pacing after a response that shows a problem. The round then ends sooner, and brokers can delete
// what they keep for the cut.
func (p *roundPace) observe(response uploadResponse) {
	if response.LowOnSpace || response.State.Problem != "" || response.Void != "" {
		p.hurried.Store(true)
	}
}

// copiedEnd returns the end offset of the partition's replacement copy if one has begun, and otherwise that of its
// copy.
func (p *partition) copiedEnd() int64 {
	if p.Next.begun() {
		return p.Next.End
	}
	return p.Copy.End
}

// backlog estimates the bytes that the task has yet to upload, from its remaining offsets. It is 0 while the target is
// unknown. For the pacer, a wrong estimate only makes the starts less even. round.mayExpire also compares it with
// retention.bytes.
func (t *task) backlog() int64 {
	const most = 1 << 50 // the offsets of a compacted log can be far more than its records
	offsets := max(t.request.Target-t.state.copiedEnd(), 0)
	return int64(min(float64(offsets)*cmp.Or(t.offsetBytes, assumedOffsetBytes), most))
}

// awaitStart returns the task's next request once that may be sent.
func (t *task) awaitStart(ctx context.Context) uploadRequest {
	request := t.request
	request.State = *t.state

	// A partition has one request at a time, so that must bring its rate's worth of the time that it takes.
	if t.job.Paced() {
		needed := t.job.Rate() * max(t.took, pacedRequestTime).Seconds() / chunkBytes
		request.Chunks = int(min(float64(request.Chunks), math.Ceil(needed)))
	}

	t.job.Wait(ctx, min(t.backlog(), int64(max(request.Chunks, 1)*request.MaxBytes)))
	return request
}

// measure records a request's duration, its bytes per offset and any warning of expiry. It must run before apply,
// because it compares the response with the task's previous state.
func (t *task) measure(response uploadResponse, took time.Duration) {
	t.took = took
	t.uploaded = t.uploaded || response.Bytes > 0
	t.warned = t.warned || response.Expiring
	if offsets := response.State.copiedEnd() - t.state.copiedEnd(); offsets > 0 && response.Bytes > 0 {
		t.offsetBytes = float64(response.Bytes) / float64(offsets)
	}
}
