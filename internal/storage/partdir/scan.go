package partdir

import (
	"io/fs"
	"log/slog"
	"slices"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/manifest"
)

// Contents is what Scan has found.
type Contents struct {
	Entries       []fs.DirEntry // may still include the leftovers that Scan has removed
	Quarantined   []fs.DirEntry
	Snapshots     []int64 // sorted
	Mark          int64   // see layout.MarkPrefix; -1 for none
	HasCompaction bool    // there is a layout.CompactionFile
}

// scan is the state of one call of Scan.
type scan struct {
	Contents
	dir       *Dir
	partition wire.TopicPartition
	log       *slog.Logger

	bases        []int64  // of the .log files
	leftovers    []string // to be removed
	swaps        []string // complete output of the cleaner or a repair
	firstCleaned int64    // the lowest base of a .log.cleaned file, or -1
	wasCopy      bool     // there is a layout.CopyFile
}

// Scan is the first step of loading. It classifies the files, completes the swaps that a crash has
// interrupted, and removes leftovers. It leaves alone what it does not know.
func (d *Dir) Scan(tp wire.TopicPartition, log *slog.Logger) (Contents, error) {
	s := scan{Mark: -1, dir: d, partition: tp, log: log, firstCleaned: -1}
	err := s.run()
	return s.Contents, err
}

func (s *scan) run() (err error) {
	s.Entries, err = s.dir.List()
	if err != nil {
		return err
	}
	for _, e := range s.Entries {
		s.classify(e)
	}
	for _, name := range s.swaps {
		if err := s.resolveSwap(name); err != nil {
			return err
		}
	}
	slices.Sort(s.bases)
	s.bases = slices.Compact(s.bases)
	slices.Sort(s.Snapshots)

	orphans := layout.OrphanedIndexes(s.Entries, s.bases)
	for _, name := range append(s.leftovers, orphans...) {
		if err := s.dir.Lazily().RemoveIfExists(name); err != nil {
			return err
		}
	}
	if len(s.swaps) > 0 { // segments have changed their names
		s.Entries, err = s.dir.List()
		if err != nil {
			return err
		}
	}

	if len(orphans) > 0 {
		s.log.Warn("removed orphaned index files", "partition", s.partition.String(), "files", orphans)
	}
	// These two must not reappear: an orphan would pass for the index of a later segment, and the
	// marker would make a log with new records pass for a copy.
	if len(orphans) > 0 || s.wasCopy {
		return s.dir.TrySync()
	}
	return nil
}

func (s *scan) classify(e fs.DirEntry) {
	name := e.Name()
	switch {
	case e.IsDir():
	case manifest.IsMarker(name): // no leftover, although it ends in .deleted
	case name == layout.CompactionFile:
		s.HasCompaction = true
	case name == layout.CopyFile: // by now this is either the log or a future log again
		s.wasCopy = true
		s.leftovers = append(s.leftovers, name)
	case strings.HasPrefix(name, layout.RedoMarkerPrefix): // its entries were replayed
		s.leftovers = append(s.leftovers, name)
	case strings.HasSuffix(name, layout.DeletedSuffix), strings.HasSuffix(name, layout.TmpSuffix):
		s.leftovers = append(s.leftovers, name)
	case strings.HasSuffix(name, layout.CleanedSuffix):
		s.addCleaned(name)
	case strings.HasSuffix(name, layout.CutSuffix):
		s.Quarantined = append(s.Quarantined, e)
	case strings.HasSuffix(name, layout.SwapSuffix):
		s.swaps = append(s.swaps, name)
	default:
		s.classifyByOffset(name)
	}
}

func (s *scan) classifyByOffset(name string) {
	if base, ok := layout.ParseOffsetName(name, layout.LogSuffix); ok {
		s.bases = append(s.bases, base)
	} else if offset, ok := layout.ParseOffsetName(name, layout.SnapshotSuffix); ok {
		s.Snapshots = append(s.Snapshots, offset)
	} else if offset, ok := layout.ParseMark(name); ok {
		s.addMark(offset)
	} else if strings.HasSuffix(name, layout.LogSuffix) {
		s.log.Warn("ignoring file: a segment's name is its base offset in 20 digits", "path", s.dir.Path(), "file", name)
	}
}

func (s *scan) addCleaned(name string) {
	s.leftovers = append(s.leftovers, name)
	base, isLog := layout.ParseOffsetName(strings.TrimSuffix(name, layout.CleanedSuffix), layout.LogSuffix)
	if isLog && (s.firstCleaned < 0 || base < s.firstCleaned) {
		s.firstCleaned = base
	}
}

// addMark keeps the highest mark: a crash can restore the one that it replaced.
func (s *scan) addMark(offset int64) {
	if s.Mark >= 0 {
		s.leftovers = append(s.leftovers, layout.MarkName(min(s.Mark, offset)))
	}
	s.Mark = max(s.Mark, offset)
}
