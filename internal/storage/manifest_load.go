package storage

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/segment"
)

// assess is Assess with this log's checkpoints.
func (l *Log) assess(entries []fs.DirEntry, firstEpoch int64) (segment.Assessment, error) {
	d := l.dir()
	return segment.AssessFiles(d.FS(), l.path(), entries, manifest.Directory{
		PowerLoss: d.cleanAt.IsZero() && !d.sameCache, RecoveryPoint: l.found.recovery,
		Start: l.found.start, Cleaned: l.cleaned.Load(), FirstEpoch: firstEpoch,
	})
}

// applyPlan carries out the plan while the log loads, and returns its segments, at least one.
//
// The plan comes from comparing the directory with its manifest. A missing segment that is to be restored gets an
// empty placeholder until a repair copies it. A missing one with which the log used to begin (Skip) or end (Lose) is
// left out of the log, but a skipped one stays in the manifest.
func (ld *loader) applyPlan(a *segment.Assessment) (segs []*segment.Segment, err error) {
	l := ld.log
	d, now := l.dir(), l.dir().now().UnixMilli()
	ld.adoptListing(a)

	// The steps run from the last segment to the first. Files then leave the log from its end (invariant 19),
	// and a placeholder can take the modification time of the segment after it.
	var skipped []manifest.Segment
	for _, step := range slices.Backward(a.Steps) {
		s := l.files().NewSegment(step.Base, now)
		s.Size.Store(step.Size)
		s.Expect(step.Segment)
		s.Suspect = step.Action == manifest.Inspect || step.Action == manifest.Restore
		switch step.Action {
		case manifest.Restore:
			err = l.createPlaceholder(s, segs[len(segs)-1])
		case manifest.Skip:
			skipped = slices.Insert(skipped, 0, step.Segment)
		case manifest.Quarantine:
			err = ld.quarantineSegment(l.files().Entries, s, true, errors.New(step.Reason))
		case manifest.Remove:
			err = l.removeUnneeded(s.Base)
		case manifest.Lose:
			l.files().AssumeChanged() // the file must not return once its offsets are used again
		}
		if err != nil {
			return nil, err
		}

		if step.InLog() {
			segs = append(segs, s)
		}
	}
	slices.Reverse(segs)

	if len(segs) > 0 {
		l.listing().SetSkipped(skipped)
		return segs, nil
	}

	// No file is left, so the log starts empty. It needs a segment file at once if records were deleted,
	// because only that file's name shows other brokers the log start offset.
	if a.Deleted > 0 {
		s, err := l.createSegment(a.Deleted, now)
		return []*segment.Segment{s}, err
	}
	return []*segment.Segment{l.emptySegment(0, now)}, d.Err()
}

// removeUnneeded removes a segment on the word of the manifest. A killed process may not have synced that
// one's name, and an earlier manifest would take the removal for damage.
func (l *Log) removeUnneeded(base int64) error {
	if err := l.files().TrySync(); err != nil {
		return err
	}
	return l.files().RemoveSegment(base)
}

// adoptListing notes what the manifest on disk lists.
func (ld *loader) adoptListing(a *segment.Assessment) {
	l := ld.log
	l.deleted.Store(a.Deleted)
	l.listing().Found(a)
	switch {
	case a.Owned:
	case a.Corrupt != nil:
		l.dir().log.Warn("corrupt manifest; importing the log as it is", "partition", l.tp.String(), "err", a.Corrupt)
	case a.Manifest != nil:
		l.dir().events.Count("importing a log that another broker or release may have changed", nil, "partition", l.tp.String())
	}
}

// createPlaceholder creates an empty file for a missing segment, so that the log start offset does
// not move, not under Kafka either. Retention deletes it no later than next.
func (l *Log) createPlaceholder(s, next *segment.Segment) error {
	d := l.dir()
	info, err := d.FS().Stat(next.Path())
	if err != nil {
		return err
	}
	file, err := l.files().OpenFile(s.FileName(), os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return err
	}
	return errors.Join(file.Close(), d.keepModTime(s.Path(), info.ModTime()))
}

// completeListing ends the loading. It inspects the segments that differ from the manifest, and
// unlists lost records before their offsets are used again.
func (l *Log) completeListing() error {
	segs := l.segments.All()
	unhashed := int64(0)
	for _, s := range segs {
		unhashed += s.Spans.Unhashed()
	}
	if unhashed > hashAtLoadBytes {
		l.dir().unhashed.Add(l)
	}
	for hashed := true; hashed && unhashed > 0 && unhashed <= hashAtLoadBytes; {
		hashed = l.hashNext(nil) > 0
	}

	for _, s := range segs {
		if s.Suspect {
			if err := l.inspectHeld(s.Base); err != nil {
				return err
			}
		}
	}

	mustSave := l.listing().Recovered(segs, l.recovery.Load(), l.segments.End())
	l.noteSkipped()
	if mustSave {
		if err := l.saveManifest(nil); err != nil {
			return err
		}
		l.listing().SetDue(true)
	}
	if len(segs) > 1 && l.listing().ListedBase() != l.segments.Active().Base {
		l.listing().SetDue(true)
	}
	return nil
}
