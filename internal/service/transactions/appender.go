package transactions

import (
	"sync/atomic"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/group"
	"barnabas/internal/coordinator/markers"
	"barnabas/internal/coordinator/reconcile"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/service/routing"
)

// AppenderOptions are the arguments of [NewAppender].
type AppenderOptions struct {
	Replicas   *replica.Manager
	Groups     *coordinator.Runtime[*group.Machine]
	Reconciler *reconcile.Reconciler // optional
	Partitions *routing.Partitions
	// Now, optional, gives the timestamps of markers. It must not block.
	Now func() time.Time
}

// Appender appends markers. It is safe for concurrent use.
type Appender struct {
	o AppenderOptions
}

// NewAppender returns an Appender.
func NewAppender(o AppenderOptions) *Appender {
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Appender{o: o}
}

// WriteMarkers appends transaction markers to partitions that this broker leads. done
// receives a code for each partition of each marker. It is called once, from any
// goroutine, possibly before WriteMarkers returns.
func (a *Appender) WriteMarkers(ends []markers.End, done func(codes [][]wire.Code)) {
	codes := make([][]wire.Code, len(ends))
	var left atomic.Int32
	left.Store(1)
	finish := func() {
		if left.Add(-1) == 0 {
			done(codes)
		}
	}
	for i := range ends {
		codes[i] = make([]wire.Code, len(ends[i].Partitions))
		for j, p := range ends[i].Partitions {
			if a.markerWaits(ends[i].Marker, p) {
				codes[i][j] = wire.NotEnoughReplicas // every coordinator retries this
				continue
			}
			left.Add(1)
			at := &codes[i][j]
			a.WriteMarker(ends[i].Marker, p, func(code wire.Code) {
				*at = code
				finish()
			})
		}
	}
	finish()
}

// markerWaits reports whether a marker could end another transaction than its own. An abort at the
// open transaction's epoch is let through, so that an operator can end the wait.
func (a *Appender) markerWaits(m coordinator.Marker, p wire.TopicPartition) bool {
	epoch, waits := a.o.Reconciler.Waits(p, m.ID)
	return waits && (m.Commit || m.Epoch != epoch)
}

// WriteMarker appends one marker, and calls done once it is replicated or has failed.
func (a *Appender) WriteMarker(m coordinator.Marker, p wire.TopicPartition, done func(wire.Code)) {
	if p.Topic == topicname.Offsets { // the group coordinator must see the marker, and is the only writer
		c := &routing.Callback{OnResponse: func(any) { done(wire.None) }, OnFailure: func(code wire.Code) {
			if code == wire.CoordinatorLoadInProgress || code == wire.CoordinatorNotAvailable || code == wire.NotCoordinator {
				code = wire.NotLeaderOrFollower // the transaction coordinator retries this
			}
			done(code)
		}}
		a.o.Groups.Do(p.Partition, c, func(g *group.Machine, _ time.Time, out *coordinator.Effects) { g.WriteMarker(m, c, out) })
		return
	}
	part := a.o.Replicas.Partition(p)
	if part == nil {
		done(a.o.Partitions.Missing([]byte(p.Topic), p.Partition))
		return
	}
	end, err := coordinator.AppendMarker(part, m, a.o.Now())
	if err != wire.None {
		done(err)
		return
	}
	w := &markerWait{done: done}
	if code, over := part.Await(end, w, 0); over {
		done(code)
	}
}

// markerWait waits until a marker is replicated.
type markerWait struct{ done func(wire.Code) }

func (w *markerWait) Acked(_ int, code wire.Code) { w.done(code) }

var _ replica.AckWaiter = (*markerWait)(nil)
