package storage

import (
	"math"
	"math/rand/v2"

	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/space"
)

// Left to the kernel, dirty pages accumulate until an fsync or its 30-second expiry
// writes them in a burst, and under even load all logs reach that point together. So one
// goroutine per log directory starts writeback as segments grow. It also reserves disk
// space ahead of them.
//
// Appends only queue that work, but can still wait for it in the kernel. On ext4, fallocate
// holds the inode's lock, which a write needs, while the allocator reads a block bitmap.
// Behind a burst of fsyncs that read can take 100 ms. Without the reservation, a write waits
// for the same allocation in the writeback instead.
const (
	// writebackStep is the mean growth between two writebacks of a segment.
	writebackStep = 512 << 10
	// writebackAlign keeps writeback off the page that the next append changes.
	writebackAlign = 64 << 10
	// reserveStep is the least disk space reserved ahead of an active segment of at least
	// this size, which saves the file system about a third of its work per written page.
	reserveStep = space.AllocationStep
	// maxReserveStep is the most.
	maxReserveStep = 16 << 20
)

// grewLocked queues the active segment, which now has the given size, if it is due.
func (l *Log) grewLocked(seg *segment.Segment, size int64) {
	if size < seg.WritebackAt {
		return
	}
	idle := seg.WritebackAt == 0 && size < writebackStep && !l.config.Load().Preallocate
	seg.WritebackAt = size + writebackStep/2 + rand.Int64N(writebackStep)
	if idle || seg.Growing.Swap(true) {
		return
	}
	l.dir().grown.Add(grownSegment{l, seg})
}

type grownSegment struct {
	log *Log
	seg *segment.Segment
}

// writeBack starts the writeback of the queued segments. That makes nothing durable, so
// no offset advances; but an error is that of a failed fsync (invariant 3).
func (d *logDir) writeBack() {
	for _, g := range d.grown.Take() {
		g.seg.Growing.Store(false)
		ref := g.seg.File.Cached()
		if ref == nil { // deleted, or left to its next fsync
			continue
		}
		if d.Online() {
			size := g.seg.Size.Load()
			g.log.reserveAhead(g.seg, ref, size)
			// The fsyncs of a log that gathers come sooner, and their writes would only be split.
			if whole := size &^ (writebackAlign - 1); whole > 0 && d.redo.meter.Plan().Wait == 0 {
				_ = d.FailOn(ref.File.StartWriteback(whole))
			}
		}
		ref.Release()
	}
}

// reserveAhead reserves disk space beyond an active segment's size; with preallocate, all
// that it can use. Unlike Kafka it does not extend the file, so a crash leaves no zeros
// for recovery to read. If there is no space, the writes report it. Only preallocate
// reserves any on a nearly full disk.
func (l *Log) reserveAhead(seg *segment.Segment, ref *FileRef, size int64) {
	c, d, reserved := l.config.Load(), l.dir(), seg.ReservedTo.Load()
	to := int64(c.SegmentBytes)
	if !c.Preallocate {
		step := min(max(size/4, reserveStep), maxReserveStep)
		if size < reserveStep || size+step/2 < reserved || d.space.Tight() {
			return
		}
		to = min(to, size+step)
	}
	from := max(size, reserved)
	if to <= from || !seg.Active.Load() {
		return
	}
	seg.ReservedTo.Store(to)
	if ref.File.Reserve(from, to-from) != nil {
		seg.ReservedTo.Store(math.MaxInt64) // do not try again
	}
	seg.Reserved.Store(true) // afterwards, or a concurrent release could miss it
	d.checkSpace()           // only the file system knows whether that has taken space
}

// unreserve releases a segment's unused reserved space. It preserves the modification
// time, which retention uses for records without timestamps.
func (d *logDir) unreserve(s *segment.Segment) error {
	if !s.Reserved.Swap(false) {
		return nil
	}
	ref, err := s.File.Acquire()
	if err != nil {
		return err
	}
	defer ref.Release()
	info, err := d.FS().Stat(s.Path())
	if err != nil {
		return err
	}
	if err := ref.File.Truncate(s.Size.Load()); err != nil {
		return err
	}
	return d.keepModTime(s.Path(), info.ModTime())
}
