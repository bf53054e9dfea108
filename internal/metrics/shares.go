package metrics

import (
	"cmp"
	"context"
	"slices"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/group"
	"barnabas/internal/coordinator/share"
	"barnabas/internal/protocol/recordage"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica/delivery"
)

func (s *scrape) shares() {
	if !s.Config.Load().Shares() {
		return
	}
	d := s.Delivery.Stats()
	s.out.Gauge("barnabas_share_sessions", "Open share sessions.").Sample(float64(d.Sessions))
	s.out.Gauge("barnabas_share_partitions", "Loaded pairs of share group and partition.").Sample(float64(d.Partitions))
	s.out.Gauge("barnabas_share_locked_records", "Records that are delivered and not yet acknowledged.").Sample(float64(d.Acquired))
	s.out.Gauge("barnabas_share_pending_dead_letters", "Records that wait for their dead-letter topic.").Sample(float64(d.Archiving))
	s.out.Counter("barnabas_share_acknowledged_records_total", "Acknowledged records, by the type of acknowledgement.")
	for i, kind := range []string{"gap", "accept", "release", "reject", "renew"} {
		s.out.Sample(float64(d.Acknowledged[i]), "type", kind)
	}
	s.out.Counter("barnabas_share_expired_locks_total", "Records whose lock timed out.").Sample(float64(d.Expired))
	s.out.Counter("barnabas_share_exhausted_records_total", "Records that reached the delivery limit.").Sample(float64(d.Exhausted))
	s.out.Counter("barnabas_share_deleted_records_total", "Offsets that the log deleted before a share group finished them.").Sample(float64(d.Deleted))
	s.shareFailures()
	s.out.Counter("barnabas_share_dead_letters_total", "Records written to dead-letter topics.").Sample(float64(d.DeadLetters))
	s.out.Counter("barnabas_share_dead_letter_failures_total", "Failed attempts to write dead letters.").Sample(float64(d.DeadLetterFailures))
	s.out.Counter("barnabas_share_state_write_failures_total", "Failed writes to a share coordinator.").Sample(float64(d.WriteFailures))
	s.shareLag()
}

// shareLag reports the share partitions that this broker coordinates, so that a group
// without members has a lag too.
func (s *scrape) shareLag() {
	ctx, cancel := context.WithTimeout(context.Background(), componentTimeout)
	defer cancel()
	positions := slices.Concat(coordinator.Inspect(ctx, s.ShareStates, (*share.Machine).Positions)...)
	for _, added := range slices.Concat(coordinator.Inspect(ctx, s.Groups, (*group.Machine).AddedSharePartitions)...) {
		positions = append(positions, share.Position{Key: delivery.Key(added)})
	}
	s.incomplete = s.incomplete || ctx.Err() != nil

	slices.SortFunc(positions, func(a, b share.Position) int {
		return cmp.Or(cmp.Compare(a.Key.Group, b.Key.Group), slices.Compare(a.Key.Topic[:], b.Key.Topic[:]))
	})
	var entries []lagEntry
	delays := map[string]time.Duration{}
	limit := s.Config.Load().Int("metrics.consumer.lag.max.entries")
	for _, p := range positions {
		topic, id := s.Metadata.TopicByID(p.Key.Topic), boundedID(p.Key.Group)
		if topic == nil {
			continue
		}
		if n := len(entries); n == 0 || entries[n-1].group != id || entries[n-1].topic != topic.Name {
			if n == limit {
				break
			}
			entries = append(entries, lagEntry{group: id, topic: topic.Name})
			if delay := s.Delivery.Delay(p.Key.Group); delay > 0 {
				delays[id] = delay
			}
		}
		e := &entries[len(entries)-1]
		e.committed = append(e.committed, group.Committed{Partition: p.Key.Partition, Offset: p.Start + int64(p.Complete)})
		from := recordage.Position{Topic: topic.Name, Partition: p.Key.Partition, Offset: p.Start, ShareGroup: p.Key.Group}
		e.backlogs = append(e.backlogs, backlog{from: from})
	}

	logs, _ := s.logBounds(entries)
	s.out.Gauge("barnabas_share_group_lag", "A share group's unfinished records in the partitions that this broker coordinates. Sum it over the brokers.")
	for _, e := range entries {
		for i, c := range e.committed {
			if log, ok := logs[wire.TopicPartition{Topic: e.topic, Partition: c.Partition}]; ok {
				e.backlogs[i].records = log.lag(c.Offset)
				e.backlogs[i].counted = true
				e.lag += e.backlogs[i].records
				e.known = true
			}
		}
		if e.known {
			s.out.Sample(float64(e.lag), "group", e.group, "topic", e.topic)
		}
	}
	s.lagSeconds(entries, "barnabas_share_group_lag_seconds", "barnabas_share_group_lagging_records")
	s.shareDelays(entries, delays)
}

// shareDelays writes nothing unless a group has a delay.
func (s *scrape) shareDelays(entries []lagEntry, delays map[string]time.Duration) {
	if len(delays) == 0 {
		return
	}

	s.out.Gauge("barnabas_share_group_delay_seconds", "How long a share group holds each record back.")
	for _, e := range entries {
		if delay, ok := delays[e.group]; ok {
			s.out.Sample(delay.Seconds(), "group", e.group, "topic", e.topic)
		}
	}
}
