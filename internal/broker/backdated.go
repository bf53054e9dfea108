package broker

import (
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/backdated"
)

// newBackdated returns the tracker of records that have expired on arrival, and reports its problems.
func (b *Broker) newBackdated() *backdated.Tracker {
	tracker := backdated.NewTracker(func(name string) (wire.UUID, bool) {
		topic := b.metadata.Topic(name)
		if topic == nil {
			return wire.UUID{}, false
		}
		return topic.ID, true
	})

	b.ReportProblems("the timestamps of its producers", tracker.Problems)
	return tracker
}
