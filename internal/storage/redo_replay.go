package storage

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/partdir"
	"barnabas/internal/storage/redo"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/setaside"
	"barnabas/internal/sys/vfs"
)

// Replay writes the entries to their segments before any log is loaded, since recovery would take the
// holes of a power loss for corruption. The file goes only once all that it has is durable elsewhere
// (invariant 49), so a second power loss only repeats the replay.

// previewScan returns a scan of a log directory that is not open.
func previewScan(fsys vfs.FS, dir string) redo.Scan {
	highWatermarks := checkpoint.NewOffsetFile(fsys, filepath.Join(dir, layout.HighWatermarkFile))
	_, _ = highWatermarks.Read() // an unreadable one leaves the redo file in force
	clean, _ := vfs.Exists(fsys, filepath.Join(dir, layout.CleanFile))
	return redo.Scan{FS: fsys, Dir: dir, HighWatermarks: &highWatermarks, Clean: clean}
}

// judgeRedo distrusts a directory that has lost its page cache, unless replay restores all that its redo
// file has made durable.
func (s Survey) judgeRedo(fsys vfs.FS, dir string, allDirs []string) {
	scan := previewScan(fsys, dir)
	scan.AllDirs = allDirs
	result, err := scan.Run()
	switch {
	case err != nil:
		s.Distrust(dir, layout.RedoFile+" is unreadable")
	case result.Doubt != "":
		s.Distrust(dir, result.Doubt)
	}

	for _, u := range result.Unreplayed {
		if u.LogDir != dir { // an operator has moved the partition
			s.Distrust(u.LogDir, u.Reason)
		}
	}
}

// PreviewReplay calls visit for the bytes that the next start would write to segments, and changes nothing.
// visit must not keep data. Each partition whose directory is missing counts as assigned to the broker.
func PreviewReplay(fsys vfs.FS, dir string, visit func(e redo.Entry, data []byte) error) (redo.Result, error) {
	scan := previewScan(fsys, dir)
	scan.Apply = visit
	scan.Wanted = func(wire.TopicPartition, wire.UUID) bool { return true }
	return scan.Run()
}

// replayed is a segment that has entries.
type replayed struct {
	files    partdir.Dir
	segment  *segment.Segment
	modified time.Time // before the replay
}

// replayRedo makes the entries of the previous run durable in their segments, or in set-aside files.
// The checkpoints were read.
func (m *Manager) replayRedo(d *logDir) error {
	scan := redo.Scan{
		FS: d.FS(), Dir: d.Path(), HighWatermarks: &d.highWatermarks,
		Clean: !d.cleanAt.IsZero(), SameCache: d.sameCache, Wanted: m.o.Assigned,
	}
	for _, other := range m.dirs {
		scan.AllDirs = append(scan.AllDirs, other.Path())
	}

	result, err := d.applyEntries(scan)
	if err != nil {
		return fmt.Errorf("replaying the redo file of %s: %w", d.Path(), err)
	}
	for _, u := range result.Unreplayed {
		if err := d.setAsideUnreplayed(u); err != nil {
			return fmt.Errorf("setting aside the records of %s in the redo file of %s: %w", u.Partition, d.Path(), err)
		}
	}

	d.redo.torn = result.Torn && !d.sameCache
	if result.Doubt != "" && !d.sameCache {
		d.log.Warn("the redo file cannot restore all records", "dir", d.Path(), "reason", result.Doubt)
	}
	return nil
}

// applyEntries runs a scan that writes to the segments, and fsyncs those.
func (d *logDir) applyEntries(scan redo.Scan) (redo.Result, error) {
	type segmentName struct {
		tp   wire.TopicPartition
		base int64
	}
	byName := map[segmentName]*replayed{}
	var targets []*replayed
	defer func() {
		for _, t := range targets {
			t.segment.Close()
		}
	}()

	scan.Apply = func(e redo.Entry, data []byte) error {
		name := segmentName{e.Partition, e.Base}
		if byName[name] == nil {
			t := &replayed{}
			t.files.Init(d.Disk, &d.volume, e.Partition.String())
			t.segment = t.files.NewSegment(e.Base, 0)
			info, err := d.FS().Stat(t.segment.Path())
			if err != nil {
				return err
			}
			t.modified = info.ModTime()
			byName[name], targets = t, append(targets, t)
		}
		return byName[name].write(data, e.Position, d.sameCache)
	}
	result, err := scan.Run()
	if err == nil {
		err = d.syncReplayed(targets)
	}
	if err == nil && len(targets) > 0 {
		d.log.Info("replayed the redo file", "dir", d.Path(), "logs", len(targets))
	}
	return result, err
}

// write puts an entry into the segment. In the same page cache the bytes are mostly there, and writing them
// again would need space on a file system that copies on write.
func (t *replayed) write(data []byte, position int64, sameCache bool) error {
	ref, err := t.files.OpenSegment(t.segment, os.O_RDWR)
	if err != nil {
		return err
	}
	defer ref.Release()

	if sameCache {
		found := make([]byte, len(data))
		if n, _ := ref.File.ReadAt(found, position); bytes.Equal(found[:n], data) { // what cannot be read is written
			return nil
		}
	}
	_, err = ref.File.WriteAt(data, position)
	return err
}

// syncReplayed fsyncs the segments. They keep their times, which decide between two copies of a partition.
func (d *logDir) syncReplayed(targets []*replayed) error {
	synced, device := d.SyncWhole(len(targets)), vfs.Device(d.FS(), d.Path())
	for _, t := range targets {
		if err := d.keepModTime(t.segment.Path(), t.modified); err != nil {
			return err
		}
		if synced && device >= 0 && vfs.Device(d.FS(), t.segment.Path()) == device {
			continue
		}
		if err := t.files.SyncSegment(t.segment); err != nil {
			return err
		}
	}
	return d.Err()
}

// setAsideUnreplayed saves batches in a held set-aside file, since they may have been acknowledged.
func (d *logDir) setAsideUnreplayed(u redo.Unreplayed) error {
	f := layout.SetAsideFile{
		Partition: wire.TopicPartition{Topic: layout.ShortenTopic(u.Partition.Topic, setaside.MaxTopic), Partition: u.Partition.Partition},
		Time:      d.stamp(d.now()), First: u.First, Last: u.Last, Size: int64(len(u.Batches)), Held: true,
	}

	// An interrupted startup may have saved them already. An operator would restore both files.
	hasThem := func(held layout.SetAsideFile) bool {
		if held.Partition != f.Partition || held.First != f.First || held.Last != f.Last {
			return false
		}
		data, _ := vfs.ReadFile(d.FS(), held.Path, f.Size)
		return bytes.Equal(data, u.Batches)
	}
	if slices.ContainsFunc(d.setAside.Held(), hasThem) {
		return nil
	}

	if err := setaside.Name(d.FS(), d.Path(), &f); err != nil {
		return err
	}
	if err := vfs.WriteFileAtomic(d.FS(), f.Path, u.Batches, 0o644, true); err != nil {
		return err
	}
	d.setAside.Add(f, f.Last+1)
	d.events.Warn("records of the redo file cannot be replayed; set them aside", "file", f.Path, "reason", u.Reason)
	return nil
}

// retireRedo follows the replay. An empty layout.RedoReplayedFile takes the place of the files, because a full
// disk may keep the flag in the checkpoint, and the flag alone would pass for the loss of a file.
func (d *logDir) retireRedo() error {
	replayed := filepath.Join(d.Path(), layout.RedoReplayedFile)
	// The current file goes first. Without the one of release 0.13.0 beside it, it would be replayed.
	for _, format := range []redo.Format{redo.Current, redo.Release13} {
		path := format.Path(d.Path())
		exists, err := vfs.Exists(d.FS(), path)
		if err != nil {
			return err
		}
		if !exists {
			continue
		}

		err = d.FS().Rename(path, replayed)
		if vfs.NoSpace(err) { // a removal may still succeed, and frees space
			err = d.FS().Remove(path)
		}
		if err != nil {
			return err
		}
		if err := d.SyncDir(d.Path()); err != nil {
			return err
		}

		// Only now, or a power loss could leave the empty file under its old name.
		if err := vfs.WriteFile(d.FS(), replayed, nil, 0o644); err != nil && !d.failUnlessFull(err) {
			return err
		}
	}
	return nil
}
