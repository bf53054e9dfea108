package metrics

import (
	"context"
	"time"

	"barnabas/internal/protocol/recordage"
	"barnabas/internal/protocol/wire"
)

// backlog is the records that a group has yet to consume in a partition.
type backlog struct {
	from    recordage.Position
	records int64
	counted bool // records is known
}

// addBacklogs sets the backlogs of a consumer group's entry, from the partitions' high watermarks
// and the lengths of the logs without a commit.
func (s *scrape) addBacklogs(e *lagEntry, logs map[wire.TopicPartition]bounds, lengths map[wire.TopicPartition]int64) {
	for _, c := range e.committed {
		if c.Offset >= 0 {
			log, counted := logs[wire.TopicPartition{Topic: e.topic, Partition: c.Partition}]
			from := recordage.Position{Topic: e.topic, Partition: c.Partition, Offset: c.Offset, Rough: e.members == 0}
			e.backlogs = append(e.backlogs, backlog{from, log.lag(c.Offset), counted})
		}
	}
	if !e.subscribed {
		return
	}

	// A consumer that starts at the end of an idle partition may never commit there. A group
	// that commits elsewhere gets the benefit of that doubt.
	var idleFor time.Duration
	if e.commits && e.assignedAt > 0 {
		idleFor = max(time.Millisecond, s.now.Sub(time.UnixMilli(e.assignedAt)))
	}
	for tp := range s.uncommitted(*e) {
		length, counted := lengths[tp]
		from := recordage.Position{Topic: e.topic, Partition: tp.Partition, Offset: -1, UnlessIdleFor: idleFor}
		e.backlogs = append(e.backlogs, backlog{from, length, counted})
	}
}

// waiting returns the positions at which an entry may have records to consume.
func (e *lagEntry) waiting() (positions []recordage.Position) {
	for _, b := range e.backlogs {
		if b.records > 0 || !b.counted {
			positions = append(positions, b.from)
		}
	}
	return positions
}

// lagSeconds writes two gauges for each entry: the lag of its worst partition in seconds, and the
// records of the partitions that lag about as much. Those records show whether the group is
// catching up, without the noise of the partitions that keep up.
func (s *scrape) lagSeconds(entries []lagEntry, secondsName, recordsName string) {
	ages := s.askAges(entries)

	s.out.Gauge(secondsName, "Estimate of how long a group's oldest unconsumed record in a topic has waited.")
	for _, e := range entries {
		if worst, known := ages.Worst(e.waiting()); known {
			s.out.Sample(worst.Seconds(), "group", e.group, "topic", e.topic)
		}
	}

	s.out.Gauge(recordsName, "Records that wait in the partitions whose lag in seconds is over half of the worst.")
	for _, e := range entries {
		worst, known := ages.Worst(e.waiting())
		if !known {
			continue
		}
		var records int64
		for _, b := range e.backlogs {
			if ages[b.from] > worst/2 {
				records += b.records
			}
		}
		s.out.Sample(float64(records), "group", e.group, "topic", e.topic)
	}
}

func (s *scrape) askAges(entries []lagEntry) recordage.Ages {
	byLeader := map[int32][]recordage.Position{}
	for _, e := range entries {
		for _, at := range e.waiting() {
			if p := s.Metadata.Partition(at.Topic, at.Partition); p != nil && p.Leader >= 0 {
				byLeader[p.Leader] = append(byLeader[p.Leader], at)
			}
		}
	}
	for leader := range byLeader {
		if s.Peers.RunsKafka(leader) {
			delete(byLeader, leader)
		}
	}

	ctx, cancel := context.WithTimeout(context.Background(), componentTimeout/2)
	defer cancel()
	return recordage.Ask(ctx, s.Send, byLeader)
}
