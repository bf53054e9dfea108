package storage

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/setaside"
	"barnabas/internal/storage/space"
)

// SetAsideStats sums up all log directories. It does no I/O.
func (m *Manager) SetAsideStats() (s setaside.Stats) {
	for _, d := range m.dirs {
		d.setAside.Count(&s)
	}
	return s
}

// errSetAside wraps a failure to copy the records; the log is unchanged.
var errSetAside = errors.New("truncation postponed: cannot set the records aside")

// setAsidePart is the bytes of a segment from pos to its end.
type setAsidePart struct {
	layout.SetAsideFile
	segment *segment.Segment
	pos     int64
	rename  bool // the whole file is moved, which needs no disk space
}

// setAsidePlan is one truncation. The zero value sets nothing aside.
type setAsidePlan struct {
	parts         []setAsidePart
	segments      []*segment.Segment // all that are affected
	highWatermark int64
}

// prepareSetAside plans to keep the records from offset on, which start at pos of
// segs[0]. With pos -1 that segment leaves the log as a whole, like the others.
// Whatever cannot be renamed is copied now. The log is not changed.
//
// The records are about to be truncated, and may be the last copy of committed ones (invariant 17). Held files stay
// until an operator releases them. Others are marked as never committed only after a clean election, if all records
// are at or above the high watermark and no possible loss explains that the leader lacks them.
func (l *Log) prepareSetAside(segs []*segment.Segment, offset, pos int64, cause truncationCause) (setAsidePlan, error) {
	plan := setAsidePlan{segments: segs, highWatermark: l.hw.Load()}
	if l.copying { // the original has the records
		return plan, nil
	}

	d := l.dir()
	now := d.stamp(d.now())
	tp := wire.TopicPartition{Topic: layout.ShortenTopic(l.tp.Topic, setaside.MaxTopic), Partition: l.tp.Partition}
	held := d.holdsSetAside != nil && d.holdsSetAside(l, max(offset, l.segments.Start()))

	// Each segment gets a file of its own. Records below the log start offset were deleted on purpose, so a
	// segment that has no others gets none (invariant 17).
	var toCopy int64
	for i, s := range segs {
		p := setAsidePart{segment: s, rename: !d.HasLinks()} // a rename cannot cross file systems
		if i == 0 && pos >= 0 {
			p.pos, p.rename = pos, false
		}
		p.SetAsideFile = layout.SetAsideFile{Partition: tp, Time: now, First: max(s.Base, offset, l.segments.Start()), Last: l.segments.End() - 1, Size: s.Size.Load() - p.pos}
		p.Held = held
		if i+1 < len(segs) {
			p.Last = segs[i+1].Base - 1
		}
		if p.Size == 0 || p.First > p.Last {
			continue
		}

		if err := setaside.Name(d.FS(), d.Path(), &p.SetAsideFile); err != nil {
			return plan, fmt.Errorf("%w: %w", errSetAside, err)
		}
		if !p.rename {
			toCopy += p.Size
		}
		plan.parts = append(plan.parts, p)
	}

	// Unlike appends, the copies may use half of the reserve. If they do not fit, the truncation is postponed,
	// because it must not destroy the records.
	if free, total, err := d.FS().Free(d.Path()); err == nil && toCopy > 0 && free-toCopy < space.Reserve(total)/2 {
		return plan, fmt.Errorf("%w: %s has %d bytes free, needs %d: %w", errSetAside, d.Path(), free, toCopy+space.Reserve(total)/2, syscall.ENOSPC)
	}

	for i, p := range plan.parts {
		if err := d.persistSetAside(p); err != nil {
			for _, done := range plan.parts[:i] {
				_ = d.FS().Remove(done.Path) // a leftover is only a duplicate
			}
			return plan, fmt.Errorf("%w: %w", errSetAside, err)
		}
	}
	if cause == cleanElection && !held {
		l.markUncommitted(plan)
	}

	// The names of the copies must be durable too before the records leave the log.
	if toCopy > 0 {
		return plan, d.SyncDir(d.Path())
	}
	return plan, nil
}

// markUncommitted marks all files of a truncation or none: a leader that lacks one committed record
// may also lack those that were committed after this replica last learned the high watermark.
func (l *Log) markUncommitted(plan setAsidePlan) {
	d := l.dir()
	if len(plan.parts) == 0 || d.leaderIsComplete == nil {
		return
	}
	first := plan.parts[0].First
	if first < plan.highWatermark || !d.leaderIsComplete(l, first) {
		return
	}
	for _, p := range plan.parts {
		if err := setaside.MarkUncommitted(d.FS(), p.Path); err != nil {
			d.events.Warn("failed to mark set-aside records as uncommitted; status will report them", "file", p.Path, "err", err)
		}
	}
}

// persistSetAside makes a part's bytes durable: in place if it will be renamed,
// otherwise in a copy.
func (d *logDir) persistSetAside(p setAsidePart) error {
	in, err := p.segment.File.Acquire()
	if err != nil {
		return err
	}
	defer in.Release()
	if p.rename {
		return d.SyncFile(in.File)
	}
	tmp := p.Path + layout.TmpSuffix
	out, err := d.FS().OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	buf := segment.ScanBuffers.Get()
	defer segment.ScanBuffers.Put(buf)
	if _, err = io.CopyBuffer(io.NewOffsetWriter(out, 0), io.NewSectionReader(in.File, p.pos, p.Size), *buf); err == nil {
		err = d.SyncFile(out)
	}
	if err = errors.Join(err, out.Close()); err == nil {
		err = d.FS().Rename(tmp, p.Path)
	}
	if err != nil {
		_ = d.FS().Remove(tmp) // or the next startup does
	}
	return err
}

// moveSetAside takes a whole segment out of the partition's directory.
func (l *Log) moveSetAside(p setAsidePart) error {
	d := l.dir()
	err := l.files().BeforeSync().MoveOut(p.segment.FileName(), p.Path)
	if !errors.Is(err, syscall.EXDEV) {
		return err
	}
	p.rename = false // the partition's directory is a mount point
	if err := errors.Join(d.persistSetAside(p), d.SyncDir(d.Path())); err != nil {
		return err
	}
	return l.discard([]*segment.Segment{p.segment})
}

// commitSetAside moves the whole segments out of the log, durably and the last one first
// so that a crash leaves no gap, and reports the truncation.
func (l *Log) commitSetAside(plan setAsidePlan) error {
	if len(plan.parts) == 0 {
		return nil
	}

	d := l.dir()
	rest := plan.segments
	for _, p := range slices.Backward(plan.parts) {
		if !p.rename {
			continue
		}
		i := segment.Floor(rest, p.segment.Base)
		if err := l.discard(backward(rest[i+1:])); err != nil { // empty ones
			return err
		}
		rest = rest[:i]

		// The new name is synced before the removal of the old one, so that a power loss cannot take both.
		if err := l.moveSetAside(p); err != nil {
			return err
		}
		if err := d.SyncDir(d.Path()); err != nil {
			return err
		}
		if err := l.files().Sync(); err != nil {
			return err
		}
	}

	var records, committed, size int64
	for _, p := range plan.parts {
		committed += d.setAside.Add(p.SetAsideFile, plan.highWatermark)
		records += p.Records()
		size += p.Size
	}

	attrs := []any{"partition", l.tp.String(), "first_offset", plan.parts[0].First, "records", records, "committed_records", committed,
		"bytes", size, "files", len(plan.parts), "first_file", plan.parts[0].Path}
	if committed > 0 {
		d.log.Error("truncated below the high watermark; committed records set aside", attrs...)
	} else {
		d.events.Info("truncated records set aside", attrs...)
	}
	return nil
}

// HeldSetAside returns the set-aside files that wait for an operator. It does no I/O.
func (m *Manager) HeldSetAside() (files []layout.SetAsideFile) {
	for _, d := range m.dirs {
		files = append(files, d.setAside.Held()...)
	}
	return files
}

// ReleaseSetAside lets the held set-aside files of a topic expire, or those of all topics
// if it is "". It returns their number.
func (m *Manager) ReleaseSetAside(topic string) (released int, err error) {
	name := layout.ShortenTopic(topic, setaside.MaxTopic)
	var errs []error
	for _, d := range m.dirs {
		for _, f := range d.setAside.Held() {
			if topic != "" && f.Partition.Topic != topic && f.Partition.Topic != name {
				continue
			}
			if err := d.setAside.Release(d.FS(), f); err != nil {
				errs = append(errs, err)
				continue
			}
			released++
		}
	}
	return released, errors.Join(errs...)
}
