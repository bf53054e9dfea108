package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// Truncated records are kept in the log directory, one file per segment, in the
// format of a segment (invariant 17):
//
//	set-aside.<topic>-<partition>.<unix ms>.<first offset>-<last offset>.records
//
// They are plain files because Kafka exits on a directory that is not a partition.
// They are outside the partition's directory so that they survive a reassignment
// and are found at startup without loading any log.
const (
	setAsidePrefix   = "set-aside."
	maxSetAsideTopic = 160 // keeps the name within maxNameLen
)

var setAsideName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^set-aside\.(.+)\.(\d+)\.(\d+)-(\d+)\.records$`)
})

// SetAsideFile describes a file of truncated records.
type SetAsideFile struct {
	Path      string
	Partition wire.TopicPartition // a very long topic name is shortened
	Time      time.Time           // of the truncation
	// First and Last bound the truncated offsets. The file may also hold records
	// below First, which had been deleted before the truncation.
	First, Last int64

	size int64
}

func (f SetAsideFile) records() int64 { return f.Last - f.First + 1 }

// ParseSetAsideName decodes the path of a set-aside file.
func ParseSetAsideName(path string) (SetAsideFile, bool) {
	m := setAsideName().FindStringSubmatch(filepath.Base(path))
	if m == nil {
		return SetAsideFile{}, false
	}
	tp, ok := parsePartitionDir(m[1])
	ms, msErr := strconv.ParseInt(m[2], 10, 64)
	first, firstErr := strconv.ParseInt(m[3], 10, 64)
	last, lastErr := strconv.ParseInt(m[4], 10, 64)
	if !ok || errors.Join(msErr, firstErr, lastErr) != nil {
		return SetAsideFile{}, false
	}
	return SetAsideFile{Path: path, Partition: tp, Time: time.UnixMilli(ms), First: first, Last: last}, true
}

// setAsideList is the set-aside files of a log directory. Its mutex is a leaf.
type setAsideList struct {
	sync.Mutex
	files            []SetAsideFile
	total, committed int64 // records since startup
}

func (a *setAsideList) snapshot() []SetAsideFile {
	a.Lock()
	defer a.Unlock()
	return slices.Clone(a.files)
}

// SetAsideStats counts truncated records by their offsets, so transaction markers
// and compacted offsets count too.
type SetAsideStats struct {
	Files, Bytes, Records int64 // on disk now
	TotalRecords          int64 // since startup
	TotalCommitted        int64 // the part of TotalRecords that was below the high watermark
}

// SetAsideStats sums up all log directories. It does no I/O.
func (m *Manager) SetAsideStats() (s SetAsideStats) {
	for _, d := range m.dirs {
		d.setAside.Lock()
		for _, f := range d.setAside.files {
			s.Files++
			s.Bytes += f.size
			s.Records += f.records()
		}
		s.TotalRecords += d.setAside.total
		s.TotalCommitted += d.setAside.committed
		d.setAside.Unlock()
	}
	return s
}

// findSetAside registers the files that earlier runs left, and removes unfinished
// copies, whose records are still in their logs.
func (d *logDir) findSetAside(entries []fs.DirEntry) {
	for _, e := range entries {
		if e.IsDir() || !strings.HasPrefix(e.Name(), setAsidePrefix) {
			continue
		}
		path, unfinished := strings.CutSuffix(filepath.Join(d.path, e.Name()), tmpSuffix)
		f, ok := ParseSetAsideName(path)
		if !ok {
			continue
		}
		if unfinished {
			d.removeLater([]string{path + tmpSuffix}, 0)
			continue
		}
		if info, err := e.Info(); err == nil {
			f.size = info.Size()
		}
		d.setAside.files = append(d.setAside.files, f) // the directory is not shared yet
	}
}

// expireSetAside deletes files older than retentionMs, unless that is negative, and
// forgets those that an operator has removed.
func (d *logDir) expireSetAside(now time.Time, retentionMs int64) {
	gone := map[string]bool{}
	for _, f := range d.setAside.snapshot() {
		if exists, err := vfs.Exists(d.fs, f.Path); err == nil && !exists {
			gone[f.Path] = true
			continue
		}
		if retentionMs < 0 || now.Sub(f.Time).Milliseconds() < retentionMs {
			continue
		}
		if err := d.fs.Remove(f.Path); err != nil {
			d.log.Warn("failed to delete expired set-aside records", "file", f.Path, "err", err)
			continue
		}
		gone[f.Path] = true
		d.events.Info("deleted set-aside records", "file", f.Path, "reason", "log.set.aside.retention.ms exceeded", "records", f.records())
	}
	d.setAside.Lock()
	defer d.setAside.Unlock()
	d.setAside.files = slices.DeleteFunc(d.setAside.files, func(f SetAsideFile) bool { return gone[f.Path] })
}

// errSetAside wraps a failure to copy the records; the log is unchanged.
var errSetAside = errors.New("truncation postponed: cannot set the records aside")

// setAsidePart is the bytes of a segment from pos to its end.
type setAsidePart struct {
	SetAsideFile
	segment *segment
	pos     int64
	rename  bool // the whole file is moved, which needs no disk space
}

// setAsidePlan is one truncation. The zero value sets nothing aside.
type setAsidePlan struct {
	parts         []setAsidePart
	segments      []*segment // all that are affected
	highWatermark int64
}

// prepareSetAside plans to keep the records from offset on, which start at pos of
// segs[0]. With pos -1 that segment leaves the log as a whole, like the others.
// Whatever cannot be renamed is copied now. The log is not changed.
func (l *Log) prepareSetAside(segs []*segment, offset, pos int64) (setAsidePlan, error) {
	plan := setAsidePlan{segments: segs, highWatermark: l.hw.Load()}
	if l.copying { // the original has the records
		return plan, nil
	}
	d := l.dir()
	now := d.now()
	tp := wire.TopicPartition{Topic: shortenTopic(l.tp.Topic, maxSetAsideTopic), Partition: l.tp.Partition}
	var toCopy int64
	for i, s := range segs {
		p := setAsidePart{segment: s, rename: !d.links} // a rename cannot cross file systems
		if i == 0 && pos >= 0 {
			p.pos, p.rename = pos, false
		}
		p.SetAsideFile = SetAsideFile{Partition: tp, Time: now, First: max(s.base, offset, l.start.Load()), Last: l.tail.end.Load() - 1, size: s.size.Load() - p.pos}
		if i+1 < len(segs) {
			p.Last = segs[i+1].base - 1
		}
		if p.size == 0 || p.First > p.Last {
			continue
		}
		if err := d.nameSetAside(&p.SetAsideFile); err != nil {
			return plan, fmt.Errorf("%w: %w", errSetAside, err)
		}
		if !p.rename {
			toCopy += p.size
		}
		plan.parts = append(plan.parts, p)
	}
	if free, total, err := d.fs.Free(d.path); err == nil && toCopy > 0 && free-toCopy < keepFree(total)/2 {
		return plan, fmt.Errorf("%w: %s has %d bytes free, needs %d: %w", errSetAside, d.path, free, toCopy+keepFree(total)/2, syscall.ENOSPC)
	}
	for i, p := range plan.parts {
		if err := d.persistSetAside(p); err != nil {
			for _, done := range plan.parts[:i] {
				_ = d.fs.Remove(done.Path) // a leftover is only a duplicate
			}
			return plan, fmt.Errorf("%w: %w", errSetAside, err)
		}
	}
	if toCopy > 0 {
		return plan, d.syncDir(d.path)
	}
	return plan, nil
}

// nameSetAside chooses a path that is not in use.
func (d *logDir) nameSetAside(f *SetAsideFile) error {
	for ms := f.Time.UnixMilli(); ; ms++ {
		f.Path = filepath.Join(d.path, fmt.Sprintf("%s%s.%d.%020d-%d.records", setAsidePrefix, f.Partition, ms, f.First, f.Last))
		if exists, err := vfs.Exists(d.fs, f.Path); err != nil || !exists {
			return err
		}
	}
}

// persistSetAside makes a part's bytes durable: in place if it will be renamed,
// otherwise in a copy.
func (d *logDir) persistSetAside(p setAsidePart) error {
	in, err := p.segment.file.acquire()
	if err != nil {
		return err
	}
	defer in.release()
	if p.rename {
		return d.syncFile(in.file)
	}
	tmp := p.Path + tmpSuffix
	out, err := d.fs.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	buf := scanBuffers.Get().(*[]byte)
	defer scanBuffers.Put(buf)
	if _, err = io.CopyBuffer(io.NewOffsetWriter(out, 0), io.NewSectionReader(in.file, p.pos, p.size), *buf); err == nil {
		err = d.syncFile(out)
	}
	if err = errors.Join(err, out.Close()); err == nil {
		err = d.fs.Rename(tmp, p.Path)
	}
	if err != nil {
		_ = d.fs.Remove(tmp) // or the next startup does
	}
	return err
}

// moveSetAside takes a whole segment out of the partition's directory.
func (l *Log) moveSetAside(p setAsidePart) error {
	d := l.dir()
	err := d.fs.Rename(p.segment.path(), p.Path)
	if !errors.Is(err, syscall.EXDEV) {
		return err
	}
	p.rename = false // the partition's directory is a mount point
	if err := errors.Join(d.persistSetAside(p), d.syncDir(d.path)); err != nil {
		return err
	}
	return l.discard([]*segment{p.segment})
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
		i := floorSegment(rest, p.segment.base)
		if err := l.discard(backward(rest[i+1:])); err != nil { // empty ones
			return err
		}
		rest = rest[:i]
		if err := l.moveSetAside(p); err != nil {
			return err
		}
		if err := d.syncDir(d.path); err != nil {
			return err
		}
		if err := d.syncDir(l.path()); err != nil {
			return err
		}
	}
	var records, committed, size int64
	d.setAside.Lock()
	for _, p := range plan.parts {
		d.setAside.files = append(d.setAside.files, p.SetAsideFile)
		records += p.records()
		committed += max(min(plan.highWatermark, p.Last+1)-p.First, 0)
		size += p.size
	}
	d.setAside.total += records
	d.setAside.committed += committed
	d.setAside.Unlock()
	attrs := []any{"partition", l.tp.String(), "first_offset", plan.parts[0].First, "records", records, "committed_records", committed,
		"bytes", size, "files", len(plan.parts), "first_file", plan.parts[0].Path}
	if committed > 0 {
		d.log.Error("truncated below the high watermark; committed records set aside", attrs...)
	} else {
		d.events.Info("truncated records set aside", attrs...)
	}
	return nil
}
