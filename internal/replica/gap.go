package replica

import (
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage"
)

// FetchedNothing notes that a follower or consumer below the log end offset got no records. A log
// can end in a gap after an accepted loss and, if it is compacted, after a truncation or a crash
// during a roll. Only a later batch takes a reader across it. Until then acks=all may be rejected,
// and consumers never reach the end of the partition. So the leader appends an empty one.
func (p *Partition) FetchedNothing(offset int64) {
	if p.m.ctx.Err() != nil || p.view.Load().Role != Leader || !p.closingGap.CompareAndSwap(false, true) {
		return
	}
	p.m.work.Go(func() {
		defer p.closingGap.Store(false)
		end := p.log.EndOffset()
		rest, err := p.log.Read(offset, 1, end, true)
		rest.Release()
		if err != nil || rest.Len > 0 || offset >= end || p.log.EndOffset() != end {
			return
		}
		empty, _ := record.NewBuilder(record.BatchOptions{}).Build() // fails only to compress
		// After a failure, the next fetch tries again.
		if _, err := p.Append(storage.AppendRequest{Records: empty, LogAppendTime: -1}, false); err == nil {
			p.m.events.Info("appended an empty batch, because the log ended in a gap", "partition", p.TopicPartition.String(), "offset", end)
		}
	})
}

// ConsumerFetchedNothing is FetchedNothing for a consumer. An append ends adoption (invariant 17),
// so a read must not cause one while a follower may hold records beyond the gap. A log that is not
// compacted has its gap from an accepted loss, which the operator has chosen over waiting.
func (p *Partition) ConsumerFetchedNothing(offset int64) {
	if !p.log.Config().Compact || !p.mayAdoptLater() {
		p.FetchedNothing(offset)
	}
}

// mayAdoptLater reports whether a restarted leader has yet to see the log of a follower, running or not.
func (p *Partition) mayAdoptLater() bool {
	if !p.mayBeStale.Load() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.mu.isr.followers, func(f follower) bool { return !slices.Contains(p.mu.comparison.done, f.id) })
}
