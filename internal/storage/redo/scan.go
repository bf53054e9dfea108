package redo

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/sys/vfs"
)

// maxQueued bounds the memory for entries. They are collected so that a segment is not opened for each.
const maxQueued = 8 << 20

// Scan decides what becomes of the entries that a log directory's previous run has left. It changes no file.
type Scan struct {
	FS  vfs.FS
	Dir string
	// HighWatermarks is the directory's checkpoint, after Read.
	HighWatermarks *checkpoint.OffsetFile
	// Clean means that the last broker in the directory has shut down cleanly.
	Clean bool
	// SameCache means that its unsynced writes have survived.
	SameCache bool
	// AllDirs are the broker's log directories, among which a partition may have moved. Optional.
	AllDirs []string
	// Wanted reports whether a partition that has no directory should have one. nil wants none.
	Wanted func(tp wire.TopicPartition, topicID wire.UUID) bool
	// Apply, optional, gets the bytes that belong into a segment, in order. It must not keep them.
	Apply func(e Entry, data []byte) error
}

// Result is what a scan has found beside the bytes to apply.
type Result struct {
	// Torn is the Condition of a file of Release13.
	Torn bool
	// Doubt says why the directory's logs may lack acknowledged records after the replay, or is "".
	Doubt      string
	Unreplayed []Unreplayed
}

// Unreplayed are batches of which the file may have the only copy (invariant 6).
type Unreplayed struct {
	Partition   wire.TopicPartition
	LogDir      string // that has the partition now, or ""
	First, Last int64
	Batches     []byte
	Reason      string

	displaced bool // the segment has other batches in their place
}

// Run reads the files of both formats. The error is that of the file system, or of Apply.
func (s Scan) Run() (Result, error) {
	var formats []Format
	for _, f := range []Format{Release13, Current} {
		exists, err := vfs.Exists(s.FS, f.Path(s.Dir))
		if err != nil {
			return Result{}, err
		}
		if exists {
			formats = append(formats, f)
		}
	}
	if len(formats) == 0 {
		return s.judgeAbsence()
	}

	var result Result
	inForce := s.inForce()
	for i, format := range formats {
		// Release 0.13.0 neither replays nor removes a file of the current format, and sets the flag for its own.
		p := pass{Scan: s, format: format, replays: inForce && i == 0, partitions: map[wire.TopicPartition]*partition{}}
		if err := p.run(&result); err != nil {
			return result, err
		}
	}

	// Otherwise another program has run since, and its logs are judged by what it has left.
	for _, u := range result.Unreplayed {
		if inForce && u.LogDir == s.Dir {
			result.Doubt = cmp.Or(result.Doubt, u.Reason)
		}
	}
	return result, nil
}

func (s Scan) flagged() bool { return s.HighWatermarks.Flags()&checkpoint.UsesRedo != 0 }

// inForce reports whether the last broker in the directory may have relied on a redo file. A corrupt
// checkpoint may have lost its flag.
func (s Scan) inForce() bool {
	isSound := s.HighWatermarks.WasRead() && s.HighWatermarks.Integrity() != checkpoint.Corrupt
	return s.flagged() || !isSound && !s.Clean
}

// judgeAbsence is Run for a directory without a file.
func (s Scan) judgeAbsence() (Result, error) {
	// Only a directory that fsyncs all records has a redo file.
	if !s.inForce() || s.HighWatermarks.Flags()&(checkpoint.UsesRedo|checkpoint.SyncsAll) == 0 {
		return Result{}, nil
	}
	replayed, err := vfs.Exists(s.FS, filepath.Join(s.Dir, layout.RedoReplayedFile))
	if replayed || err != nil {
		return Result{}, err
	}
	return Result{Doubt: layout.RedoFile + " is missing"}, nil
}

// pass is a scan of one file.
type pass struct {
	Scan
	format  Format
	replays bool

	partitions map[wire.TopicPartition]*partition
	order      []*partition
	queued     int // bytes
}

// partition is a partition's directory, and the entries of its latest marker so far.
type partition struct {
	logDir  string // that has the directory, or ""
	path    string
	markers []MarkerID
	topicID wire.UUID
	bases   []int64 // of its segments, ascending

	marker   MarkerID // of those entries
	fate     fate
	reason   string // why they are only compared
	wasNamed bool   // an entry has named one of the directory's markers
	target   target
	queue    []run
	lacks    Unreplayed
}

// run is entries that follow each other in a segment.
type run struct {
	Entry
	data []byte
}

// fate is what becomes of the entries of a marker.
type fate int8

const (
	ignore  fate = iota // they were durable elsewhere, or deleted on purpose
	replay              // they are written to their segment
	compare             // what their segment lacks is returned
	keep                // all are returned
)

func (s *pass) run(result *Result) error {
	condition, err := s.format.Read(s.FS, s.format.Path(s.Dir), s.add)
	if err == nil {
		err = s.drain()
	}
	if err != nil {
		return err
	}

	if s.replays && condition == Damaged {
		result.Doubt = s.format.file + " is corrupt"
	}
	result.Torn = result.Torn || s.replays && condition == Torn
	for _, p := range s.order {
		if len(p.lacks.Batches) > 0 && (!s.keptWrites() || p.lacks.displaced) {
			result.Unreplayed = append(result.Unreplayed, p.lacks)
		}
	}
	return nil
}

// keptWrites reports whether the run that wrote the file was only killed. Its segments then got all of
// the bytes, and whoever has removed some since meant to.
func (s *pass) keptWrites() bool { return s.replays && s.flagged() && s.SameCache }

// add queues an entry.
func (s *pass) add(e Entry, data []byte) (err error) {
	p := s.partitions[e.Partition]
	if p == nil {
		if p, err = s.findPartition(e.Partition); err != nil {
			return err
		}
		s.partitions[e.Partition] = p
		s.order = append(s.order, p)
	}

	if e.Marker != p.marker {
		if err := s.drainPartition(p); err != nil {
			return err
		}
		// The bytes of the earlier marker were fsynced before it was replaced.
		p.marker, p.lacks, p.target = e.Marker, Unreplayed{Partition: e.Partition, LogDir: p.logDir}, target{}
		p.fate, p.reason = s.decide(p, e)
		p.wasNamed = p.wasNamed || slices.Contains(p.markers, e.Marker)
		if p.fate == keep {
			p.lacks.LogDir = ""
		}
	}
	if p.fate == ignore {
		return nil
	}

	p.enqueue(e, data)
	if s.queued += len(data); s.queued > maxQueued {
		return s.drain()
	}
	return nil
}

func (p *partition) enqueue(e Entry, data []byte) {
	if len(p.queue) > 0 {
		last := &p.queue[len(p.queue)-1]
		if last.Base == e.Base && last.Position+int64(len(last.data)) == e.Position {
			last.data = append(last.data, data...)
			return
		}
	}
	p.queue = append(p.queue, run{e, slices.Clone(data)})
}

// decide chooses the fate of a marker's entries, and says why they are not replayed.
func (s *pass) decide(p *partition, e Entry) (fate, string) {
	named := slices.Contains(p.markers, e.Marker)
	ofOtherTopic := !p.topicID.IsZero() && !e.TopicID.IsZero() && p.topicID != e.TopicID
	isBlank := len(p.markers) == 0 && len(p.bases) == 0
	switch {
	case !named && (isBlank || ofOtherTopic):
		if s.keptWrites() || s.Wanted == nil || !s.Wanted(e.Partition, e.TopicID) {
			return ignore, ""
		}
		return keep, "whose directory is missing"
	case p.logDir != s.Dir && !named: // a move by the broker, whose copy was durable
		return ignore, ""
	case p.logDir != s.Dir:
		return compare, "whose directory was moved by another program"
	case len(p.markers) == 0:
		return compare, "whose directory has lost its marker"
	case len(p.markers) > 1 && s.format == Current:
		return compare, "whose directory was copied on top of another"
	case !named && p.wasNamed: // markers never return, so the directory's is older than this one
		return compare, "whose directory is an older copy"
	case !named:
		return ignore, ""
	case !s.replays:
		return compare, "and another program has run since"
	}
	return replay, ""
}

// findPartition lists a partition's directory, which is usually in the scanned log directory.
func (s *pass) findPartition(tp wire.TopicPartition) (*partition, error) {
	p := &partition{}
	if !layout.ValidDirName(tp) {
		return p, nil
	}
	for _, dir := range slices.Concat([]string{s.Dir}, s.AllDirs) {
		path := filepath.Join(dir, tp.String())
		entries, err := s.FS.ReadDir(path)
		if errors.Is(err, fs.ErrNotExist) || err != nil && dir != s.Dir { // another disk's failure is not this one's
			continue
		}
		if err != nil {
			return nil, err
		}

		p.logDir, p.path = dir, path
		for _, e := range entries {
			if id, ok := s.format.ParseMarker(e.Name()); ok {
				p.markers = append(p.markers, id)
			} else if base, ok := layout.ParseOffsetName(e.Name(), layout.LogSuffix); ok {
				p.bases = append(p.bases, base)
			}
		}
		p.topicID, _ = metafile.ReadTopicID(s.FS, path) // the log reports an error when it reads that
		break
	}
	return p, nil
}

func (s *pass) drain() error {
	for _, p := range s.order {
		if err := s.drainPartition(p); err != nil {
			return err
		}
	}
	s.queued = 0
	return nil
}

// drainPartition applies the queued entries, or notes that the log lacks them.
func (s *pass) drainPartition(p *partition) error {
	queue := p.queue
	p.queue = nil
	for _, r := range queue {
		if p.fate != keep {
			if err := s.place(p, r); err != nil {
				return err
			}
			continue
		}
		for batches := record.Split(r.data); batches.Next(); {
			s.noteLacking(p, batches.Batch())
		}
	}
	return nil
}

// noteLacking adds a batch to those that are returned. Entries may overlap, and one whose write
// overlapped a truncation may have any bytes.
func (s *pass) noteLacking(p *partition, b record.Batch) {
	u := &p.lacks
	repeated := len(u.Batches) > 0 && b.BaseOffset() <= u.Last
	if repeated || b.Check() != nil {
		return
	}
	if len(u.Batches) == 0 {
		u.First = b.BaseOffset()
		u.Reason = fmt.Sprintf("%s has records of %s, %s", s.format.file, u.Partition, p.reason)
	}
	u.Batches, u.Last = append(u.Batches, b...), b.LastOffset()
}
