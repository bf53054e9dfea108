package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/storage/partdir"
	"barnabas/internal/storage/redo"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// Replay writes the entries to their segments before any log is loaded, since recovery would take the
// holes of a power loss for corruption. It changes no other file, so a second power loss only repeats it.

// redoScan is one pass over a redo file, which finds the entries that count.
type redoScan struct {
	fsys       vfs.FS
	dir        string
	partitions map[wire.TopicPartition]*scannedPartition // nil for one that is absent
	segments   map[segmentName]*scannedSegment

	condition redo.Condition
	doubt     string // why acknowledged records may be missing after the replay, or ""
}

const redoMissing = layout.RedoFile + " is missing"

type scannedPartition struct {
	markers []redo.MarkerID
	topicID wire.UUID
	// hasSegments is false for a new directory, whose marker becomes durable before its first record.
	hasSegments bool
}

type segmentName struct {
	tp   wire.TopicPartition
	base int64
}

type scannedSegment struct {
	path     string
	size     int64 // after the entries so far; -1 if the file is missing
	modified time.Time
}

// scanRedo calls apply for each entry that belongs into its segment.
func scanRedo(fsys vfs.FS, dir string, apply func(redo.Entry, []byte) error) (*redoScan, error) {
	s := &redoScan{
		fsys: fsys, dir: dir,
		partitions: map[wire.TopicPartition]*scannedPartition{},
		segments:   map[segmentName]*scannedSegment{},
	}
	exists, err := vfs.Exists(fsys, redoPath(dir))
	if !exists {
		s.doubt = redoMissing
		return s, err
	}

	s.condition, err = redo.Read(fsys, redoPath(dir), func(e redo.Entry, data []byte) error {
		if counts, err := s.counts(e); !counts {
			return err
		}
		if fits, err := s.extend(e, len(data)); !fits {
			return err
		}
		return apply(e, data)
	})
	if s.condition == redo.Damaged {
		s.doubt = layout.RedoFile + " is corrupt"
	}
	return s, err
}

// counts reports whether an entry's partition directory still has its marker.
func (s *redoScan) counts(e redo.Entry) (bool, error) {
	p, known := s.partitions[e.Partition]
	if !known {
		var err error
		if p, err = s.readPartition(e.Partition); err != nil {
			return false, err
		}
		s.partitions[e.Partition] = p
	}
	if p == nil {
		return false, nil
	}
	if len(p.markers) == 0 && p.hasSegments && p.topicID == e.TopicID {
		s.doubt = fmt.Sprintf("%s has records of %s, whose directory was changed by another program", layout.RedoFile, e.Partition)
	}
	return slices.Contains(p.markers, e.Marker), nil
}

func (s *redoScan) readPartition(tp wire.TopicPartition) (*scannedPartition, error) {
	path := filepath.Join(s.dir, tp.String())
	entries, err := s.fsys.ReadDir(path)
	if errors.Is(err, fs.ErrNotExist) || !layout.ValidDirName(tp) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	p := &scannedPartition{}
	for _, e := range entries {
		if id, ok := redo.ParseMarker(e.Name()); ok {
			p.markers = append(p.markers, id)
		}
		p.hasSegments = p.hasSegments || strings.HasSuffix(e.Name(), layout.LogSuffix)
	}
	p.topicID, _ = metafile.ReadTopicID(s.fsys, path) // the log reports an error when it reads that
	return p, nil
}

// extend reports whether an entry leaves no hole in its segment, and notes the size after it.
func (s *redoScan) extend(e redo.Entry, length int) (bool, error) {
	name := segmentName{e.Partition, e.Base}
	seg := s.segments[name]
	if seg == nil {
		seg = &scannedSegment{path: filepath.Join(s.dir, e.Partition.String(), layout.OffsetName(e.Base, layout.LogSuffix)), size: -1}
		if info, err := s.fsys.Stat(seg.path); err == nil {
			seg.size, seg.modified = info.Size(), info.ModTime()
		} else if !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
		s.segments[name] = seg
	}

	if e.Position > seg.size {
		s.doubt = fmt.Sprintf("%s has records of %s that follow missing ones", layout.RedoFile, e.Partition)
		return false, nil
	}
	seg.size = max(seg.size, e.Position+int64(length))
	return true, nil
}

// judgeRedo distrusts a directory that has lost its page cache, unless replay restores all that its redo
// file has made durable.
func (s Survey) judgeRedo(fsys vfs.FS, dir string, highWatermarks *checkpoint.OffsetFile) {
	doubt, err := previewReplay(fsys, dir, highWatermarks, func(redo.Entry, []byte) error { return nil })
	switch {
	case err != nil:
		s.Distrust(dir, layout.RedoFile+" is unreadable")
	case doubt != "":
		s.Distrust(dir, doubt)
	}
}

// PreviewReplay calls visit for each entry that the next start would write to its segment, and changes nothing.
// It returns why acknowledged records may be missing after that, or "". visit must not keep data.
func PreviewReplay(fsys vfs.FS, dir string, visit func(e redo.Entry, data []byte) error) (doubt string, err error) {
	highWatermarks := checkpoint.NewOffsetFile(fsys, filepath.Join(dir, layout.HighWatermarkFile))
	_, _ = highWatermarks.Read() // an unreadable one leaves the redo file in force
	return previewReplay(fsys, dir, &highWatermarks, visit)
}

func previewReplay(fsys vfs.FS, dir string, highWatermarks *checkpoint.OffsetFile, visit func(redo.Entry, []byte) error) (doubt string, err error) {
	flagged := highWatermarks.Flags()&checkpoint.UsesRedo != 0
	clean, _ := vfs.Exists(fsys, filepath.Join(dir, layout.CleanFile))
	if redoIsStale(highWatermarks) || clean && !flagged {
		return "", nil
	}

	scan, err := scanRedo(fsys, dir, visit)
	if scan.doubt == redoMissing && !flagged && !scan.ranWithMarkers() { // nothing says that there was one
		return "", err
	}
	return scan.doubt, err
}

// ranWithMarkers shows that a redo file was in use, where a damaged checkpoint cannot. Markers outlast
// a clean shutdown, and so may be in a directory in which no broker has run.
func (s *redoScan) ranWithMarkers() bool {
	if hasRun, _ := vfs.Exists(s.fsys, filepath.Join(s.dir, layout.BootFile)); !hasRun {
		return false
	}

	for tp := range partitionsIn(s.fsys, s.dir) {
		if p, _ := s.readPartition(tp); p != nil && len(p.markers) > 0 { // an unreadable one is reported by itself
			return true
		}
	}
	return false
}

// redoIsStale reports whether another program has run since a redo file was used, or nothing was written to it.
// A corrupt checkpoint may have lost its flag.
func redoIsStale(highWatermarks *checkpoint.OffsetFile) bool {
	isSound := highWatermarks.WasRead() && highWatermarks.Integrity() != checkpoint.Corrupt
	return isSound && highWatermarks.Flags()&checkpoint.UsesRedo == 0
}

// replayed is a segment that has entries.
type replayed struct {
	files   partdir.Dir
	segment *segment.Segment
}

// replayRedo makes the entries of the previous run durable in their segments. The checkpoints were read.
func (d *logDir) replayRedo() error {
	if redoIsStale(&d.highWatermarks) {
		return nil
	}

	targets := map[segmentName]*replayed{}
	defer func() {
		for _, t := range targets {
			t.segment.Close()
		}
	}()
	scan, err := scanRedo(d.FS(), d.Path(), func(e redo.Entry, data []byte) error {
		name := segmentName{e.Partition, e.Base}
		if targets[name] == nil {
			t := &replayed{}
			t.files.Init(d.Disk, &d.volume, e.Partition.String())
			t.segment = t.files.NewSegment(e.Base, 0)
			targets[name] = t
		}
		return targets[name].write(data, e.Position, d.sameCache)
	})
	if err == nil {
		err = d.syncReplayed(targets, scan)
	}
	if err != nil {
		return fmt.Errorf("replaying %s: %w", redoPath(d.Path()), err)
	}

	d.redo.torn = scan.condition == redo.Torn && !d.sameCache
	flagged := d.highWatermarks.Flags()&checkpoint.UsesRedo != 0
	if flagged && scan.doubt != "" && !d.sameCache {
		d.log.Warn("the redo file cannot restore all records", "dir", d.Path(), "reason", scan.doubt)
	}
	if len(targets) > 0 {
		d.log.Info("replayed the redo file", "dir", d.Path(), "logs", len(targets))
	}
	return nil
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
func (d *logDir) syncReplayed(targets map[segmentName]*replayed, scan *redoScan) error {
	synced, device := d.SyncWhole(len(targets)), vfs.Device(d.FS(), d.Path())
	for name, t := range targets {
		found := scan.segments[name]
		if err := d.keepModTime(found.path, found.modified); err != nil {
			return err
		}
		if synced && device >= 0 && vfs.Device(d.FS(), found.path) == device {
			continue
		}
		if err := t.files.SyncSegment(t.segment); err != nil {
			return err
		}
	}
	return d.Err()
}
