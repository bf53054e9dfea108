package storage

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
)

// Records in a gap that is neither explained nor filled may be the only copy, which a reassignment
// or a repair would delete. They are kept like truncated ones (setaside.go).

// setPeersAside keeps what a peer has in a gap of this log.
func (c *comparison) setPeersAside(p Peer, gap offsetRange) error {
	f, err := c.log.setGapAside(gap, true, func(write func(record.Batch) error) error {
		s := gapSearch{comparison: c, peer: p}
		_, err := s.eachOfPeer(gap.first, func(next int64) bool { return next < gap.end }, write)
		return err
	})
	if f.size > 0 {
		c.log.dir().events.Warn("another replica has records in a gap that compaction does not explain, but may have missed their tombstones; setting them aside",
			"partition", c.log.tp.String(), "peer", p.String(), "first_offset", gap.first, "end_offset", gap.end, "file", f.Path)
	}
	return err
}

// setOwnAside keeps what this log has in a peer's gap, which is about to replace it.
func (l *Log) setOwnAside(gap offsetRange) error {
	f, err := l.setGapAside(gap, false, func(write func(record.Batch) error) (failure error) {
		err := l.eachIntact(max(gap.first, l.start.Load()), gap.end, l.Damage(), func(b record.Batch) bool {
			failure = write(b)
			return failure == nil
		})
		return cmp.Or(err, failure)
	})
	if f.size > 0 {
		l.dir().events.Warn("a repair replaces records with a gap that its source has not verified; setting them aside",
			"partition", l.tp.String(), "first_offset", gap.first, "end_offset", gap.end, "file", f.Path)
	}
	return err
}

// setGapAside writes the batches that each supplies in a gap to a new file, unless there are none or the gap
// has one. With missed, they count as committed records that the log lacks.
func (l *Log) setGapAside(gap offsetRange, missed bool, each func(write func(record.Batch) error) error) (SetAsideFile, error) {
	d, tp := l.dir(), wire.TopicPartition{Topic: shortenTopic(l.tp.Topic, maxSetAsideTopic), Partition: l.tp.Partition}
	f := SetAsideFile{Partition: tp, Time: d.now(), First: gap.first, Last: gap.end - 1}
	if slices.ContainsFunc(d.setAside.snapshot(), func(o SetAsideFile) bool { return o.Partition == tp && o.First == f.First && o.Last == f.Last }) {
		return SetAsideFile{}, nil
	}
	if err := d.nameSetAside(&f); err != nil {
		return SetAsideFile{}, err
	}
	tmp := f.Path + tmpSuffix
	file, err := d.fs.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return SetAsideFile{}, err
	}
	out := bufio.NewWriterSize(io.NewOffsetWriter(file, 0), 64<<10)
	err = each(func(b record.Batch) error {
		if b.BaseOffset() >= gap.end {
			return nil
		}
		if d.full.Load() || d.tight.Load() {
			return fmt.Errorf("%w: %s", ErrDiskFull, d.path)
		}
		n, err := out.Write(b)
		f.size += int64(n)
		d.wrote(n)
		return err
	})
	if err == nil && f.size > 0 {
		if err = out.Flush(); err == nil {
			err = d.syncFile(file)
		}
	}
	if err = errors.Join(err, file.Close()); err == nil && f.size > 0 {
		err = d.fs.Rename(tmp, f.Path)
	}
	if err != nil || f.size == 0 {
		_ = d.fs.Remove(tmp) // or the next startup does
		return SetAsideFile{}, err
	}
	d.setAside.Lock()
	d.setAside.files = append(d.setAside.files, f)
	if d.setAside.total += f.records(); missed {
		d.setAside.committed += f.records()
	}
	d.setAside.Unlock()
	return f, d.syncDir(d.path)
}
