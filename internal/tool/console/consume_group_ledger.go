package console

import (
	"sync"
	"time"
)

// noOffset is the offset of a partition for which there is none yet.
const noOffset = -1

// ledger decides which offsets a member may commit. A record passes through four states:
//
//	printed    it has a place in the output, but may still be in a buffer or a pipe
//	taken      its last byte has left the pipe
//	settled    the reader has outlived that, and the last growth of the portions, by commitDelay
//	committed  the coordinator has confirmed it
//
// The ledger does no I/O and has no clock. The reading goroutine and the command's share it.
type ledger struct {
	mu struct {
		sync.Mutex
		partitions map[int32]*partitionProgress
		printed    []mark      // in the order of the output
		taken      []takenMark // likewise

		takenBytes   int64     // at the last observation
		waitingSince time.Time // since when bytes have waited with none taken, or zero

		largestPortion int       // in records
		grewAt         time.Time // when the first portion of that size began
	}
}

// partitionProgress has the offsets after a partition's last printed, settled and committed records.
type partitionProgress struct {
	printed, settled, committed int64
	// held is set while the partition is this member's, and committed is known to be the group's offset.
	held bool
}

// mark says that a partition has been read up to next once end bytes of the output have been taken.
type mark struct {
	progress  *partitionProgress
	next, end int64
}

type takenMark struct {
	mark
	at time.Time
}

func newLedger() *ledger {
	l := &ledger{}
	l.mu.partitions = map[int32]*partitionProgress{}
	return l
}

// claim takes over a partition, given the group's offset for it. It returns where to read on, or noOffset.
// Records that are already in the output are not printed again, unless another member has moved the offset.
func (l *ledger) claim(partition int32, committed int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()

	// The marks of the old progress stay in the queues, and no longer affect any commit.
	p := l.mu.partitions[partition]
	if p == nil || !p.held && p.committed != committed {
		p = &partitionProgress{printed: committed, settled: committed, committed: committed}
		l.mu.partitions[partition] = p
	}

	p.held = true
	return p.printed
}

// release stops the commits of each partition until it is claimed again.
func (l *ledger) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.mu.partitions {
		p.held = false
	}
}

// print notes that the first end bytes of the output have all of a claimed partition before next.
func (l *ledger) print(partition int32, next, end int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.mu.partitions[partition]
	p.printed = next
	l.mu.printed = append(l.mu.printed, mark{p, next, end})
}

// observe notes how many bytes have been sent to the output, and how many of them the reader has taken.
// The latter is a lower bound, which falls when another writer adds to the pipe.
func (l *ledger) observe(now time.Time, sent, taken int64) {
	l.mu.Lock()
	defer l.mu.Unlock()

	switch {
	case max(taken, 0) >= sent:
		l.mu.waitingSince = time.Time{}
	case taken > l.mu.takenBytes || l.mu.waitingSince.IsZero():
		l.mu.waitingSince = now
	}
	l.mu.takenBytes = taken

	// Of a partition's records that leave together, only the last one needs to be remembered.
	var previous *partitionProgress
	for len(l.mu.printed) > 0 && l.mu.printed[0].end <= max(taken, 0) {
		m := l.mu.printed[0]
		l.mu.printed = l.mu.printed[1:]
		if m.progress == previous {
			l.mu.taken = l.mu.taken[:len(l.mu.taken)-1]
		}
		l.mu.taken = append(l.mu.taken, takenMark{m, now})
		previous = m.progress
	}
}

// notePortion notes how many records may now enter the pipe together.
func (l *ledger) notePortion(now time.Time, records int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if records > l.mu.largestPortion {
		l.mu.largestPortion = records
		l.mu.grewAt = now
	}
}

// settle allows the commit of the records that had been taken by a time, unless the portions have grown since.
func (l *ledger) settle(takenBy time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	// A reader such as "jq | head" may still be running only because small portions have not filled its
	// buffer yet. It will discard most of what it has taken, so a commit would skip those records.
	if l.mu.grewAt.After(takenBy) {
		return
	}

	for len(l.mu.taken) > 0 && !l.mu.taken[0].at.After(takenBy) {
		m := l.mu.taken[0]
		l.mu.taken = l.mu.taken[1:]
		m.progress.settled = m.next
	}
}

// due returns the offsets to commit.
func (l *ledger) due() map[int32]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	offsets := map[int32]int64{}
	for partition, p := range l.mu.partitions {
		if p.held && p.settled != p.committed {
			offsets[partition] = p.settled
		}
	}
	return offsets
}

// settledOffsets returns the group's offsets for the held partitions, once those from due are committed.
func (l *ledger) settledOffsets() map[int32]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	offsets := map[int32]int64{}
	for partition, p := range l.mu.partitions {
		if p.held {
			offsets[partition] = p.settled
		}
	}
	return offsets
}

// confirm notes that offsets from due have been committed.
func (l *ledger) confirm(offsets map[int32]int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for partition, next := range offsets {
		l.mu.partitions[partition].committed = next
	}
}

// isSettled reports whether every printed record is settled.
func (l *ledger) isSettled() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.mu.printed)+len(l.mu.taken) == 0
}

// isCommitted reports whether every printed record is committed.
func (l *ledger) isCommitted() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.mu.partitions {
		if p.printed != p.committed {
			return false
		}
	}
	return true
}

// isStalled reports whether bytes have waited for readerPatience with none taken.
func (l *ledger) isStalled(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.mu.waitingSince.IsZero() && now.Sub(l.mu.waitingSince) >= readerPatience
}
