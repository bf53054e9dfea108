package replica

import (
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
)

// When a topic is re-created during one fetch, the fetcher learns of the old
// partition's removal and of the new partition in any order.
func TestRemovingAPartitionKeepsItsSuccessorFetching(t *testing.T) {
	s := newScripted(t)
	m := following(t, s, config.V3_0IV0)
	s.lead(m, 0)
	s.append(s.epoch, "before")
	s.untilCopied(m, 0)
	tp := wire.TopicPartition{Topic: "t"}
	m.fetchers.mu.Lock()
	m.fetchers.mu.where[m.Partition(tp)].changeLocked(newPartition(m, tp, nil), nil)
	m.fetchers.mu.Unlock()
	for range 2 { // the first may still arrive with the fetch in flight
		s.append(s.epoch, "after")
		s.untilCopied(m, 0)
	}
}
