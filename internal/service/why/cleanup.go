package why

import (
	"fmt"

	"barnabas/internal/replica"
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
