package why

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/sys/prose"
)

// whyCleanup explains what keeps retention or compaction from removing a
// partition's records on this broker.
func (e *Explainer) whyCleanup(p *replica.Partition) (reasons []string) {
	log := p.Log()
	if log == nil {
		return nil
	}
	if lagging := p.CatchingUp(); len(lagging) > 0 && log.Config().Compact {
		reasons = append(reasons, fmt.Sprintf("Partition %d: tombstones and transaction markers are retained until replicas %v are in sync, stopped or reassigned, for a day at most.", p.Index, lagging))
	}
	if p.View().Role == replica.Leader && log.RetentionAwaitsTransaction() {
		reasons = append(reasons, fmt.Sprintf("Partition %d: retention waits for a transaction that is open at offset %d, until the disk is low on space. "+
			"The command barnabas transactions finds and aborts one that hangs.", p.Index, log.LastStableOffset()))
	}
	if p.View().Role == replica.Leader {
		if hold, waits := log.RetentionAwaitsArrival(); waits {
			reasons = append(reasons, fmt.Sprintf("Partition %d: the records below offset %d are past retention.ms, but stay for another %s, "+
				"because they were written to broker %d recently, as by a backfill or a move of the replica (log.retention.by.arrival.enable). "+
				"To delete them now, run delete-records up to that offset.",
				p.Index, min(hold.End, p.HighWatermark()), prose.Duration(hold.Left.Round(time.Second)), e.o.BrokerID))
		}
	}
	if f := log.FutureTimestamp(); f != nil {
		remedy := "Set it to 0 until the segment is compacted."
		if f.Setting == "retention.ms" {
			remedy = fmt.Sprintf("Set retention.bytes, or run delete-records up to offset %d.", f.EndOffset)
		}
		reasons = append(reasons, fmt.Sprintf("Partition %d: segment %s on broker %d has a record timestamp in the future (%d ms), which blocks cleanup under %s. %s",
			p.Index, f.Segment, e.o.BrokerID, f.Timestamp, f.Setting, remedy))
	}
	return reasons
}

// whyNoSpaceIsFreed names the way out for the logs on a full disk that a lower retention would not shrink.
func (e *Explainer) whyNoSpaceIsFreed(topic string) (reasons []string) {
	if len(e.o.Storage.FullDirs()) == 0 {
		return nil
	}
	partitions := map[string][]int32{}
	for _, l := range e.o.Storage.Logs() {
		tp := l.Partition()
		if tp.Topic != topic || !l.DiskFull() {
			continue
		}
		if obstacle := cleanupObstacle(l); obstacle != "" {
			partitions[obstacle] = append(partitions[obstacle], tp.Partition)
		}
	}
	for _, obstacle := range slices.Sorted(maps.Keys(partitions)) {
		slices.Sort(partitions[obstacle])
		reasons = append(reasons, fmt.Sprintf("Broker %d: retention cannot free the space of partitions %v now, because %s",
			e.o.BrokerID, partitions[obstacle], obstacle))
	}
	return reasons
}

func cleanupObstacle(l *storage.Log) string {
	c := l.Config()
	switch {
	case c.CleanupSuspended != "":
		return "" // that has a reason of its own
	case !c.Delete:
		return "the topic's cleanup.policy lacks delete. Grow the disk, or free the space of another topic. " +
			"As a last resort, delete this topic, or add delete to its policy, after which retention also deletes the current value of a key."
	case c.FileDeleteDelayMs > time.Minute.Milliseconds():
		return "file.delete.delay.ms keeps deleted segments. Set it to 60000 before you lower the retention. " +
			"A restart of the broker removes the segments that wait already."
	case !l.UncommittedBlocksCleanup():
		return ""
	case l.DiskExhausted():
		return "their uncommitted records must be copied first, and the disk has no reserve left. " +
			"Grow the disk, remove other files from it, or delete a topic."
	}
	return "too many of their records are not committed. That ends once enough replicas are in sync. " +
		"If none can catch up, grow a disk, free the space of another topic, or delete this one. " +
		"Or set min.insync.replicas=1 on the topic until the space is back, which commits records that only the leader has."
}
