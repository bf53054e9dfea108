package storage

import (
	"fmt"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/sys/vfs"
)

// compactionFormat is that of layout.CompactionFile.
//
// The file holds a log's wire.Compaction, once that is not zero. Cleaned is stored
// only as inherited from a leader; the log's own is in cleaner-offset-checkpoint. Older
// releases maintain this file too, so the manifest has only a copy.
const compactionFormat = "version: 0\nexpired: %d\ncleaned: %d\n"

// Compaction returns what compaction has removed from the log. While a follower
// catches up, both offsets can be beyond its end.
func (l *Log) Compaction() wire.Compaction {
	_ = l.ready() // a log that cannot be loaded serves no records either
	c := l.storedCompaction()
	c.Cleaned = max(c.Cleaned, l.cleaned.Load())
	return c
}

// CompactionForPeer is Compaction for a replica that copies the log. It waits while a repair
// swaps in a whole-log copy, which removes tombstones and the records that they delete at once.
// What a leader has inherited beyond its end does not describe the records that it will append.
func (l *Log) CompactionForPeer(leading bool) wire.Compaction {
	l.replacing.RLock()
	defer l.replacing.RUnlock()
	for {
		c := l.Compaction()
		limited := c
		if leading {
			limitCompaction(&limited, l.segments.End())
		}
		if limited == c || c == l.Compaction() { // otherwise an append may have moved the end
			return limited
		}
	}
}

// OwnCompaction precedes a leader's append. It drops what the log has inherited for offsets
// that it never copied, as before an unclean election.
func (l *Log) OwnCompaction() error {
	if c := l.compaction.Load(); c == nil || max(c.Expired, c.Cleaned) <= l.segments.End() {
		return nil
	}
	return l.updateCompaction(func(c *wire.Compaction) { limitCompaction(c, l.segments.End()) })
}

func limitCompaction(c *wire.Compaction, end int64) {
	c.Expired, c.Cleaned = min(c.Expired, end), min(c.Cleaned, end)
}

func (l *Log) storedCompaction() wire.Compaction {
	if c := l.compaction.Load(); c != nil {
		return *c
	}
	return wire.Compaction{}
}

// InheritCompaction records that the next records come from a leader whose log is in
// the given state (invariant 21).
func (l *Log) InheritCompaction(leader wire.Compaction) error {
	return l.updateCompaction(func(c *wire.Compaction) {
		end := l.segments.End()
		if end < leader.Expired {
			c.Expired = max(c.Expired, leader.Expired)
		}
		if end == l.segments.Start() {
			c.Cleaned = leader.Cleaned
		} else if end < c.Cleaned {
			c.Cleaned = min(c.Cleaned, leader.Cleaned)
		}
	})
}

func (l *Log) updateCompaction(change func(*wire.Compaction)) error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if err := l.readyLoaded(); err != nil {
		return err
	}
	c := l.storedCompaction()
	change(&c)
	return l.saveCompaction(c)
}

// saveCompaction makes c durable. The caller holds maintenance.
func (l *Log) saveCompaction(c wire.Compaction) error {
	if c == l.storedCompaction() {
		return nil
	}
	return l.writeCompaction(c)
}

func (l *Log) writeCompaction(c wire.Compaction) error {
	d := l.dir()
	if d.space.Exhausted() {
		return fmt.Errorf("%w: %s", ErrDiskFull, d.Path())
	}
	data := vfs.AppendChecksum(fmt.Appendf(nil, compactionFormat, c.Expired, c.Cleaned))
	if err := l.files().WriteDurably(layout.CompactionFile, data); err != nil {
		d.failUnlessFull(err)
		return err
	}
	l.compaction.Store(&c)
	l.listing().SetDue(true)
	return nil
}

// loadCompaction reads layout.CompactionFile if it exists. Otherwise it restores it from the manifest,
// which may be nil.
func (ld *loader) loadCompaction(exists bool, m *manifest.Manifest, end int64) error {
	l := ld.log
	if !exists {
		if m != nil && l.saveCompaction(m.Compaction) != nil { // the disk is full, or has gone offline
			l.compaction.Store(&m.Compaction)
		}
		return nil
	}
	data, err := l.files().ReadFile(layout.CompactionFile, layout.MaxSmallFile)
	if err != nil {
		return err
	}
	var c wire.Compaction
	_, err = fmt.Sscanf(string(data), compactionFormat, &c.Expired, &c.Cleaned)
	if err == nil && string(data) != fmt.Sprintf(compactionFormat, c.Expired, c.Cleaned) { // earlier releases wrote no checksum
		_, err = vfs.VerifyChecksum(data)
	}
	if err != nil {
		l.dir().log.Warn("corrupt compaction state; assuming that any tombstone may have expired",
			"file", l.files().Join(layout.CompactionFile), "err", err)
		c = wire.Compaction{Expired: end}
	}
	l.compaction.Store(&c)
	return nil
}

// FirstOpenTransaction returns the first offset of the earliest transaction that has
// no marker in the log, or false.
func (l *Log) FirstOpenTransaction() (int64, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.producers.FirstOpen()
}
