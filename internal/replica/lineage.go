package replica

import (
	"sort"

	"barnabas/internal/protocol/wire"
)

// Lineages keeps the latest [wire.Lineage] of each partition across restarts. Its methods
// do not block.
type Lineages interface {
	Lineage(tp wire.TopicPartition, topicID wire.UUID) wire.Lineage
	RecordLineage(tp wire.TopicPartition, topicID wire.UUID, l wire.Lineage)
}

// inheritance is a lineage that holds once the leader commits a record.
type inheritance struct {
	wire.Lineage
	hw int64 // when it began to lead
}

// inherit notes what a new leader's log ends with, if it has records to commit and another
// leader may have written since the last of them. The caller holds p.role.
func (p *Partition) inherit(v *View, end int64) {
	hw := p.hw.Load()
	if p.m.o.Lineages == nil || len(v.Replicas) == 1 || hw >= end {
		return
	}
	if last := p.log.EpochForOffset(end - 1); last >= 0 && last < v.LeaderEpoch-1 {
		p.inherited.Store(&inheritance{wire.Lineage{LeaderEpoch: v.LeaderEpoch, Epoch: last, Offset: end}, hw})
	}
}

// confirmInheritance records the lineage once the high watermark has advanced, other than
// with the log start offset. Every in-sync replica has then truncated to this log. Until
// then, one with records of a skipped epoch could still be elected and commit them.
func (p *Partition) confirmInheritance() {
	in := p.inherited.Load()
	if in != nil && p.hw.Load() > max(in.hw, p.log.StartOffset()) && p.inherited.CompareAndSwap(in, nil) {
		p.m.o.Lineages.RecordLineage(p.TopicPartition, p.log.TopicID(), in.Lineage)
	}
}

// addLineage completes a report with the evidence about superseded epochs.
func (p *Partition) addLineage(end *wire.LogEnd) {
	start := min(p.log.StartOffset(), end.Offset)
	end.EpochStart = start + int64(sort.Search(int(end.Offset-start), func(i int) bool { return p.log.EpochForOffset(start+int64(i)) >= end.Epoch }))
	if p.m.o.Lineages != nil {
		end.Lineage = p.m.o.Lineages.Lineage(p.TopicPartition, p.log.TopicID())
	}
}
