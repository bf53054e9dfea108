package metrics

import (
	"time"

	"barnabas/internal/replica"
)

// producerCountTimeout is short, because the count reads only memory.
const producerCountTimeout = time.Second

// producerIDs reports Kafka's ProducerIdCount: the sum over leaders and followers, in which a
// producer counts once for each partition.
//
// Reading a log's count takes its append lock, which a write to a hung disk holds. So another
// goroutine counts, and the scrapes go on without this metric until it has ended.
func (s *scrape) producerIDs(partitions []*replica.Partition) {
	if s.lateProducerCount != nil && len(s.lateProducerCount) == 0 {
		s.incomplete = true
		return
	}
	s.lateProducerCount = nil

	counted := make(chan int, 1)
	go func() { counted <- countProducerIDs(partitions) }()

	select {
	case count := <-counted:
		s.gauge(replicaManager, "ProducerIdCount", count)
	case <-time.After(producerCountTimeout):
		s.lateProducerCount = counted
		s.incomplete = true
	}
}

func countProducerIDs(partitions []*replica.Partition) (count int) {
	for _, p := range partitions {
		if log := p.Log(); log != nil {
			count += log.ProducerCount()
		}
	}
	return count
}
