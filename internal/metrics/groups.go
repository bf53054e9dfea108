package metrics

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/recordage"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/sys/stats"
)

func (s *scrape) coordinators() {
	s.loadTimes("kafka.server:type=group-coordinator-metrics", s.Groups.LoadTimes())
	s.loadTimes("kafka.server:type=transaction-coordinator-metrics", s.Transactions.LoadTimes())

	ctx, cancel := context.WithTimeout(context.Background(), componentTimeout)
	defer cancel()
	groups := slices.Concat(coordinator.Inspect(ctx, s.Groups, func(m *group.Machine) []group.Stats { return m.Stats(s.now) })...)
	s.streamsGroups(ctx, groups)
	s.incomplete = s.incomplete || ctx.Err() != nil
	byState, offsets, members := map[string]int{}, 0, 0
	for _, g := range groups {
		byState[g.State]++
		members += g.Members
		offsets += g.Kept
		for _, committed := range g.Offsets {
			offsets += len(committed)
		}
	}
	const manager = "kafka.coordinator.group:type=GroupMetadataManager"
	s.gauge(manager, "NumGroups", len(groups))
	s.gauge(manager, "NumOffsets", offsets)
	s.gauge(manager, "NumGroupsEmpty", byState["Empty"])
	s.gauge(manager, "NumGroupsStable", byState["Stable"])
	s.gauge(manager, "NumGroupsDead", byState["Dead"])
	// Assigning and Reconciling are the corresponding states of the consumer protocol.
	s.gauge(manager, "NumGroupsPreparingRebalance", byState["PreparingRebalance"]+byState["Assigning"])
	s.gauge(manager, "NumGroupsCompletingRebalance", byState["CompletingRebalance"]+byState["Reconciling"])
	s.purgatory("Heartbeat", members)
	s.consumerLag(groups)
}

func (s *scrape) loadTimes(name string, times stats.Snapshot) {
	s.page.Bean(name).Millis("partition-load-time-avg", times.Mean()).Millis("partition-load-time-max", times.Max)
}

// lagEntry is a group's position in a topic.
type lagEntry struct {
	group, topic string
	members      int
	committed    []group.Committed
	subscribed   bool  // some member reads the topic
	commits      bool  // the group has a commit in some topic
	assignedAt   int64 // as in group.Stats
	backlogs     []backlog

	known               bool // some partition's high watermark is
	offset, lag, maxLag int64
}

// selectEntries returns at most limit entries. Groups with members come first, so
// that abandoned ones do not crowd them out.
func selectEntries(groups []group.Stats, limit int, exists func(topic string) bool) (entries []lagEntry, omitted int) {
	slices.SortFunc(groups, func(a, b group.Stats) int {
		return cmp.Or(oneIf(b.Members > 0)-oneIf(a.Members > 0), cmp.Compare(a.ID, b.ID))
	})
	for _, g := range groups {
		topics := slices.AppendSeq(slices.Clone(g.Subscribed), maps.Keys(g.Offsets))
		slices.Sort(topics)
		for _, topic := range slices.Compact(topics) {
			if len(entries) == limit {
				omitted++
			} else if exists(topic) {
				_, subscribed := slices.BinarySearch(g.Subscribed, topic)
				entries = append(entries, lagEntry{
					group: boundedID(g.ID), topic: topic, members: g.Members, committed: g.Offsets[topic],
					subscribed: subscribed, commits: len(g.Offsets) > 0, assignedAt: g.AssignedAt,
				})
			}
		}
	}
	return entries, omitted
}

// boundedID makes an id that a client chose fit for a label. One that is too long
// or is not text gets a digest, which keeps it distinct.
func boundedID(id string) string {
	const maxLength = 255
	text := strings.ReplaceAll(strings.ToValidUTF8(id[:min(len(id), maxLength)], ""), "\x00", "")
	if text == id {
		return id
	}
	return fmt.Sprintf("%s...%.8x", text, sha256.Sum256([]byte(id)))
}

// extendSubscriptions keeps the lag of a group without a commit for a while after its members have left.
// Scrapes would otherwise miss a consumer that joins, crashes on its first record and is restarted.
func extendSubscriptions(groups []group.Stats, now time.Time) {
	const extension = 2 * time.Minute // as long as the alerts overlook any group's absent members
	for i, g := range groups {
		hasNoTopics := len(g.Subscribed) == 0 && len(g.Offsets) == 0
		if hasNoTopics && now.Sub(g.Former.Until) < extension {
			groups[i].Subscribed = g.Former.Topics
		}
	}
}

// consumerLag writes the lag gauges for each pair of group and topic, up to the configured number
// of pairs. A partition counts toward the lag only if it has a committed offset and a known high
// watermark. A pair without such a partition gets no sample of the last two gauges, instead of a
// lag of zero.
func (s *scrape) consumerLag(groups []group.Stats) {
	extendSubscriptions(groups, s.now)
	limit := s.Config.Load().Int("metrics.consumer.lag.max.entries")
	entries, omitted := selectEntries(groups, limit, func(topic string) bool { return s.Metadata.Topic(topic) != nil })
	logs, unknown := s.logBounds(entries)
	for i := range entries {
		e := &entries[i]
		for _, c := range e.committed {
			e.offset += max(0, c.Offset)
			if log, ok := logs[wire.TopicPartition{Topic: e.topic, Partition: c.Partition}]; ok && c.Offset >= 0 {
				lag := log.lag(c.Offset)
				e.known, e.lag, e.maxLag = true, e.lag+lag, max(e.maxLag, lag)
			}
		}
	}
	s.out.Gauge("barnabas_consumer_lag_omitted_entries", "Pairs of group and topic beyond metrics.consumer.lag.max.entries.").Sample(float64(omitted))
	s.out.Gauge("barnabas_consumer_lag_unknown_partitions", "Partitions left out of the lag because their high watermark is unavailable.").Sample(float64(unknown))
	s.out.Gauge("barnabas_consumer_group_members", "Members of a group that has committed offsets or a subscription.")
	for i, e := range entries {
		if i == 0 || e.group != entries[i-1].group {
			s.out.Sample(float64(e.members), "group", e.group)
		}
	}
	s.out.Gauge("barnabas_consumer_group_committed_offsets", "Sum of a group's committed offsets in a topic.")
	for _, e := range entries {
		s.out.Sample(float64(e.offset), "group", e.group, "topic", e.topic)
	}

	lengths := s.uncommittedBacklog(entries)
	for i := range entries {
		s.addBacklogs(&entries[i], logs, lengths)
	}
	s.lagSeconds(entries, "barnabas_consumer_group_lag_seconds", "barnabas_consumer_group_lagging_records")

	entries = slices.DeleteFunc(entries, func(e lagEntry) bool { return !e.known })
	s.out.Gauge("barnabas_consumer_group_lag", "Records between a group's committed offsets and the high watermarks of a topic.")
	for _, e := range entries {
		s.out.Sample(float64(e.lag), "group", e.group, "topic", e.topic)
	}
	s.out.Gauge("barnabas_consumer_group_max_partition_lag", "A group's largest lag in one partition of a topic.")
	for _, e := range entries {
		s.out.Sample(float64(e.maxLag), "group", e.group, "topic", e.topic)
	}
}

// bounds are a log's start offset, which is 0 if it is unknown, and its high watermark.
type bounds struct{ start, end int64 }

// lag returns the records that a group at an offset has yet to read.
func (b bounds) lag(offset int64) int64 {
	return recordage.ExistingLag(max(0, b.end-offset), b.start, b.end)
}

// logBounds asks the leaders. If one does not respond, a local follower's log takes its place,
// whose high watermark is a lower bound.
func (s *scrape) logBounds(entries []lagEntry) (logs map[wire.TopicPartition]bounds, unknown int) {
	lowest := map[wire.TopicPartition]int64{}
	for _, e := range entries {
		for _, c := range e.committed {
			tp := wire.TopicPartition{Topic: e.topic, Partition: c.Partition}
			if offset, seen := lowest[tp]; !seen || c.Offset < offset {
				lowest[tp] = c.Offset
			}
		}
	}

	logs = map[wire.TopicPartition]bounds{}
	remote := map[int32][]wire.TopicPartition{}
	for tp, offset := range lowest {
		if local := s.Replicas.Partition(tp); local != nil {
			if role := local.View().Role; role == replica.Leader || role == replica.Follower {
				logs[tp] = localBounds(local, offset)
			}
		}
		if p := s.Metadata.Partition(tp.Topic, tp.Partition); p != nil && p.Leader >= 0 && p.Leader != s.ID {
			remote[p.Leader] = append(remote[p.Leader], tp)
		}
	}

	ctx, cancel := context.WithTimeout(context.Background(), componentTimeout)
	defer cancel()
	ends := s.offsets.HighWatermarks(ctx, remote)

	// The start matters only where a group is behind, and a leader that was silent is not asked again.
	behind := map[int32][]wire.TopicPartition{}
	for leader, partitions := range remote {
		for _, tp := range partitions {
			if end, responded := ends[tp]; responded && lowest[tp] < end {
				behind[leader] = append(behind[leader], tp)
			}
		}
	}
	ctx, cancel = context.WithTimeout(context.Background(), componentTimeout/4)
	defer cancel()
	starts := s.offsets.StartOffsets(ctx, behind)

	for tp, end := range ends {
		logs[tp] = bounds{start: cmp.Or(starts[tp], logs[tp].start), end: end}
	}
	return logs, len(lowest) - len(logs)
}

// localBounds loads no idle log, unless it is tiered and the lowest offset of a group is behind.
func localBounds(p *replica.Partition, lowest int64) bounds {
	b, log := bounds{end: p.HighWatermark()}, p.Log()
	switch {
	case log == nil || lowest >= b.end:
	case log.Config().RemoteStorage:
		b.start = p.Records().StartOffset()
	default:
		stats, _ := log.Stats() // a log that has failed leaves the start unknown
		b.start = stats.StartOffset
	}
	return b
}
