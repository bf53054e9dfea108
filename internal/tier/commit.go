package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/bucket"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/tier/catalog"
)

// exclusive runs f with writing held.
func (l *Log) exclusive(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	return l.writing.Do(ctx, func() error { return f(ctx) })
}

// refresh reads the catalog, and makes a leader its owner. Everything that changes either tier
// begins with it.
func (l *Log) refresh(ctx context.Context, v *replica.View) (*state, error) {
	s := l.state.Load()
	err := l.exclusive(ctx, func(ctx context.Context) error {
		err := l.refreshHeld(ctx, v, false)
		s = l.state.Load() // the next refresh may publish a catalog that it has yet to compare with the log
		return err
	})

	if errors.Is(err, errUnsettled) && l.m.awaitSettled(ctx) == nil { // clients are served meanwhile
		return l.refresh(ctx, v)
	}
	return s, err
}

// refreshHeld starts a new catalog in place of a missing or corrupt one if discard is set.
func (l *Log) refreshHeld(ctx context.Context, v *replica.View, discard bool) error {
	r, err := l.confirm(ctx, v.LeaderEpoch)
	if err != nil {
		return err
	}

	localStart, start := l.local.StartOffset(), l.local.SharedStart()
	s := state{view: v, topic: r, prefix: fmt.Sprintf("%s/%d/%d/", l.local.TopicID(), r.Generation, l.p.Index),
		Topic: l.p.Topic, LeaderEpoch: v.LeaderEpoch, Start: start, End: start}
	s.truncations = l.truncations.Load()
	registered := slices.Contains(r.Catalogs, l.p.Index)
	if !registered && !s.continues(l.state.Load()) {
		l.publish(s) // nothing is remote, which readers may know even if the store is down
	}

	return l.m.refreshes.Do(ctx, func() error {
		err := l.readCatalog(ctx, s, discard || !registered)
		if err := cmp.Or(err, l.m.fenced()); err != nil || v.Role != replica.Leader {
			return err
		}

		// An old copy of the catalog stays unchanged, so that the newest can still be told from it.
		if err := l.checkGap(l.state.Load(), localStart); err != nil && !discard {
			return err
		}
		if err := l.takeOver(ctx, *l.state.Load()); isUnwritten(err) {
			return cmp.Or(l.p.RaiseLocalStart(v, l.state.Load().Start), err)
		} else if err != nil {
			return err
		}

		if l.state.Load().Bytes > 0 { // ZooKeeper may have been restored from before the first upload
			if err := l.registerCatalog(ctx, r); err != nil {
				return err
			}
		}
		return l.p.RaiseLocalStart(v, l.state.Load().Start)
	})
}

// continues reports whether an earlier state is of the same leadership and generation.
func (s *state) continues(known *state) bool {
	return known.ledSince(s.view) && known.prefix == s.prefix
}

// readCatalog publishes the stored catalog in s, which has an empty one.
func (l *Log) readCatalog(ctx context.Context, s state, optional bool) error {
	if err := l.m.checkStore(ctx); err != nil {
		return err
	}

	key, epoch := s.prefix+catalog.Key, s.view.LeaderEpoch
	data, version, err := bucket.Read(ctx, l.m.o.Store, key)
	var stored catalog.Catalog
	if s.version, s.read = version, true; err == nil {
		stored, err = catalog.Decode(data)
	}

	known := l.state.Load()
	ours := s.continues(known) && known.owned && stored.LeaderEpoch <= epoch
	allLocal := l.local.StartOffset() == 0 && l.local.EndOffset() > 0
	switch lost := isDamage(err); {
	case ours && (lost || (err == nil && stored.Sequence < known.Sequence)):
		l.m.events.Warn("the catalog is missing, corrupt or outdated; writing it again", "key", key)
		return l.commit(ctx, s, known.Catalog)
	case err == nil:
		s.Catalog, s.owned = stored, ours && known.view.LeaderEpoch == epoch && known.version == version
		unused := stored.Bytes == 0 && !slices.Contains(s.topic.Catalogs, l.p.Index)
		if start := l.local.SharedStart(); unused && start > stored.End { // retention was still deleting when it was created
			s.Catalog, s.owned = stored.RaiseStart(start), false
		}
	case lost && optional:
	case lost && allLocal && s.view.Role == replica.Leader:
		l.m.events.Warn("the catalog is missing or corrupt; uploading the log again", "key", key)
		s.SetAside = []catalog.SetAside{{Epoch: epoch - 1, At: l.m.o.Now().UnixMilli()}} // the log may be an old copy
	default:
		return fmt.Errorf("%s: %w", key, err)
	}

	l.publish(s.withRecordedStart(l.p.Index))
	return nil
}

func (l *Log) publish(s state) {
	if old := l.state.Swap(&s); !old.ledSince(s.view) || old.Start != s.Start {
		l.Wake()
	}
}

// commit replaces the catalog of s. After an error the write may or may not take effect. The caller
// holds writing.
func (l *Log) commit(ctx context.Context, s state, next catalog.Catalog) (err error) {
	if _, code := l.p.Leading(s.view.LeaderEpoch); code != wire.None {
		return errChanging // what was read from the local log may be another leader's
	}
	if !l.m.isSettled() {
		return errUnsettled
	}
	next.Sequence, next.LeaderEpoch = next.Sequence+1, s.view.LeaderEpoch
	s.version, err = bucket.Write(ctx, l.m.o.Store, s.prefix+catalog.Key, next.Encode(), bucket.IfVersion(s.version))
	if err != nil {
		fenced := errors.Is(err, bucket.ErrConflict) || l.m.fenced() != nil
		err = fmt.Errorf("%s: %w", s.prefix+catalog.Key, err)
		if fenced {
			return err
		}
		return unwrittenError{err}
	}
	s.Catalog, s.owned, l.committedEpoch = next, true, next.LeaderEpoch
	l.compared.Store(true)
	l.publish(s)
	return nil
}

// update commits a change to the latest catalog, if its owner is still that of s.
func (l *Log) update(ctx context.Context, s *state, change func(catalog.Catalog) catalog.Catalog) error {
	return l.exclusive(ctx, func(ctx context.Context) error {
		latest := l.state.Load()
		sameLeader := latest.prefix == s.prefix && latest.view.LeaderEpoch == s.view.LeaderEpoch
		if !latest.owned || !sameLeader || l.truncations.Load() != s.truncations {
			return errChanging
		}
		if err := l.registerCatalog(ctx, latest.topic); err != nil {
			return err
		}
		return l.commit(ctx, *latest, change(latest.Catalog))
	})
}

// takeOver fences earlier leaders. After an unclean election or the loss of every replica, the local
// log may lack records of the catalog. It resumes after them, unless it has others at their offsets.
func (l *Log) takeOver(ctx context.Context, s state) error {
	switch {
	case s.owned:
		return nil
	case s.LeaderEpoch > s.view.LeaderEpoch:
		return cmp.Or(l.raiseLeaderEpoch(ctx, s.view.LeaderEpoch, s.LeaderEpoch), errChanging)
	}
	start, end := l.local.StartOffset(), l.local.EndOffset()
	offset, diverges, err := l.divergence(ctx, &s, start, end)
	if err := errors.Join(err, l.local.Err()); err != nil {
		return err
	}
	if diverges {
		return l.truncate(ctx, s, offset)
	}
	if end < s.End {
		if checked, err := l.checkPresent(ctx, &s, end); checked < end {
			return errors.Join(err, errors.New("the log ends before its remote records"))
		}
		if err := l.p.ResumeAt(s.view, end, s.End, l.lostMarkers(s)); err != nil {
			return err
		}
		l.m.events.Warn("the log ended before its remote records; resuming after them",
			"partition", l.p.TopicPartition.String(), "old_log_end_offset", end, "log_end_offset", s.End)
	}
	return l.commit(ctx, s, s.Catalog)
}

// lostMarkers returns the markers that followed the remote records. Without them, a backup or a mirror
// would give those transactions the outcome of their producers' next ones.
func (l *Log) lostMarkers(s state) (batches [][]byte) {
	if l.p.WriteMode() == replica.Mirrored { // the source has them, at their own offsets
		return nil
	}
	for _, producer := range slices.Sorted(maps.Keys(s.Unmarked)) {
		batches = append(batches, l.m.o.Marker(producer, s.Unmarked[producer] == catalog.Committed))
	}
	return batches
}

func (l *Log) truncate(ctx context.Context, s state, offset int64) (err error) {
	var page []catalog.Entry
	if pages := catalog.From(s.Pages, offset); len(pages) > 0 {
		if page, err = l.waitingReader(ctx, &s).page(pages[0]); err != nil {
			return err
		}
	}
	l.m.events.Warn("the log has diverged from its remote records; setting them aside",
		"partition", l.p.TopicPartition.String(), "first_offset", offset, "end_offset", s.End, "prefix", s.prefix)
	err = l.commit(ctx, s, s.Truncate(offset, page, l.m.o.Now().UnixMilli()))
	if isUnwritten(err) { // the catalog still contradicts the log, so nothing may expire by it
		return errors.Unwrap(err)
	}
	return err
}

// MayResume reports whether a leader's log may have to resume after its remote records. An append
// would take their offsets and set them aside. A store that fails delays appends only to a log that is
// empty, or is known to be an old copy.
func (l *Log) MayResume() bool {
	v, s := l.p.View(), l.state.Load()
	if v.Role != replica.Leader {
		return false
	}
	end, current := l.local.EndOffset(), s.ledSince(v)
	behind, restored := s != nil && end < s.End, l.m.wasFenced.Load()
	outdated := l.m.o.Restored() && !l.compared.Load()
	switch {
	case (end == 0 || outdated) && (behind || !current):
		return true
	case current && s.read && !behind:
		return false
	case l.m.fenced() != nil, behind && restored:
		return true
	}
	err := l.taskErr.Load()
	failing := err != nil && !errors.Is(*err, errFenced)
	return !failing && (behind || restored || !l.m.started.Load())
}
