package storage

import "barnabas/internal/storage/segment"

// Wait is what an append has to wait for, besides its write to the page cache.
type Wait int8

// The kinds of wait.
const (
	NoWait Wait = iota
	// WaitForFile is the opening or creation of a segment file.
	WaitForFile
	// WaitForFsync is an fsync that flush.messages, a roll or a gap requires.
	WaitForFsync
	// WaitForTopicID is the fsync that precedes the first record of a new partition.
	WaitForTopicID
	// WaitForTransaction is the fsync that log.flush.transactions requires.
	WaitForTransaction
)

// FollowerWait predicts what AppendFollower would wait for, and does no I/O. A caller that serves
// many partitions can then keep the others from waiting too.
func (l *Log) FollowerWait(set []byte) Wait {
	sum, err := segment.Summarize(set, false)
	switch state := l.state.Load(); {
	case state == unloaded:
		return WaitForFile
	case state != loaded || err != nil: // the append fails at once
		return NoWait
	case l.topicID.Unsynced():
		return WaitForTopicID
	}

	c := l.config.Load()
	if l.visible || l.unflushed.Load()+sum.Last-sum.First+1 >= c.FlushMessages {
		return WaitForFsync
	}
	if l.syncsBatch(sum.Transactional) {
		return WaitForTransaction
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.busy || l.leavesGap(sum) {
		return WaitForFsync
	}

	active := l.segments.Active()
	if l.shouldRollLocked(active, c, int64(len(set)), sum, l.dir().now().UnixMilli()) {
		if l.rollNeedsSync() {
			return WaitForFsync
		}
		return WaitForFile
	}

	ref := active.File.Cached()
	if ref == nil {
		return WaitForFile
	}
	ref.Release()
	return NoWait
}
