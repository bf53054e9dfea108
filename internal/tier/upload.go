package tier

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/replica"
	"barnabas/internal/sys/wakeup"
	"barnabas/internal/sys/yield"
	"barnabas/internal/tier/catalog"
)

// uploadEnds returns the offsets at which the next remote segments end. Those are the ends of closed
// segments, and that of the active one if local retention has expired it. The first may be the rest of a
// segment, since the previous leader rolled elsewhere.
func (l *Log) uploadEnds() (ends []int64, err error) {
	if l.local.Config().RemoteCopyDisable {
		return nil, nil
	}
	expired, err := l.expiredLocally()
	last := max(l.state.Load().End, l.local.StartOffset())
	stable := l.p.LastStableOffset()
	if !l.local.LowOnSpace() { // a full disk is worse than a failover that cannot go back
		stable = min(stable, l.m.o.UploadLimit(l.local))
	}
	add := func(end int64) {
		if end > last && end <= stable {
			last, ends = end, append(ends, end)
		}
	}
	for base := range l.local.SegmentSizes {
		add(base)
	}
	add(expired)
	return ends, err
}

// upload copies the segments that are due, oldest first. It signals each one that the catalog has gained.
func (l *Log) upload(ctx context.Context, v *replica.View, listed wakeup.Signal) error {
	localStart := l.local.StartOffset()
	if err := l.checkGap(l.state.Load(), localStart); err != nil {
		return err
	}

	began := time.Now()
	truncations := l.truncations.Load()
	ends, err := l.uploadEnds()
	l.setBehind(ctx, uploading, len(ends) > 0)
	if len(ends) == 0 {
		return err
	}

	s, err := l.refresh(ctx, v)
	if err != nil {
		return err
	}
	if s.truncations != truncations {
		return errChanging
	}

	if err := l.uploadSegments(ctx, s, ends, listed); err != nil {
		l.swept = time.Time{}
		return err
	}

	if time.Since(began) > stepTime {
		l.due.Wake()
	} else {
		l.setBehind(ctx, uploading, false)
	}
	return nil
}

// uploadSpacing returns how long an upload runs alone before the next of so many joins it. All begin within
// half an interval. More concurrency than that needs would only take the disk and the cores from producers.
func (l *Log) uploadSpacing(segments int) time.Duration {
	if l.p.WriteMode() != replica.Writable { // the link or restore waits for this round
		return 0
	}
	return min(l.m.interval, stepTime) / 2 / time.Duration(segments)
}

// uploadSegments reads segments in order, stores them concurrently, and lists them in order.
// It begins none after stepTime.
func (l *Log) uploadSegments(ctx context.Context, s *state, ends []int64, listed wakeup.Signal) error {
	began := time.Now()
	spacing := l.uploadSpacing(len(ends))
	p := newPipeline(ctx, l.m.copiers, l.m.window())

	after := s.End
	for i, end := range ends {
		p.awaitIdle(began.Add(time.Duration(i) * spacing))
		if time.Since(began) > stepTime || !p.reserve() {
			break
		}

		u, err := l.prepareUpload(p.ctx, s, after, end)
		if err != nil {
			p.skip()
			return cmp.Or(p.wait(), err)
		}
		if u == nil {
			p.skip()
			continue
		}

		after = end
		p.start(func() error {
			defer u.release()
			return l.put(p.ctx, s.prefix+u.segment.Name, u.source)
		}, func() error {
			defer listed.Wake()
			return l.listSegment(p.ctx, s, u)
		})
	}
	return p.wait()
}

// segmentUpload is a named segment that the catalog does not list yet.
type segmentUpload struct {
	*source
	after int64 // the end of the catalog that it continues
}

// continues reports whether the segment follows a catalog that ends before it does, without a gap or an
// overlap (invariant 9).
func (u *segmentUpload) continues(c catalog.Catalog) bool {
	startsWithin := c.Start == c.End && c.End > u.after
	return c.End == u.after || startsWithin
}

// prepareUpload verifies the records between two offsets, and waits for the quota. It returns nil if
// they have been deleted or listed meanwhile.
func (l *Log) prepareUpload(ctx context.Context, s *state, after, end int64) (*segmentUpload, error) {
	localStart := l.local.StartOffset()
	latest := l.state.Load()
	after = max(after, latest.End)
	if err := l.checkGap(latest, localStart); err != nil || end <= max(after, localStart) {
		return nil, err
	}

	if l.local.FlushedOffset() < end { // or a power loss could give their offsets to other records
		if err := l.local.Flush(); err != nil {
			return nil, err
		}
	}

	source, err := readSource(ctx, l.local, max(after, localStart), end)
	if err != nil {
		return nil, err
	}
	source.segment.Name = l.m.newName(s, source.segment.Base)
	source.segment.Uploaded = l.m.o.Now().UnixMilli()

	if err := l.m.copyQuota.take(ctx, source.segment.Size); err != nil {
		source.release()
		return nil, err
	}
	return &segmentUpload{source, after}, nil
}

// listSegment adds a stored segment to the catalog.
func (l *Log) listSegment(ctx context.Context, s *state, u *segmentUpload) error {
	var mismatch error
	err := l.update(ctx, s, func(c catalog.Catalog) catalog.Catalog {
		if c.End >= u.segment.End { // DeleteRecords has passed it
			l.swept = time.Time{}
			return c
		}

		// A refresh during the upload may have found another catalog, as after a delayed write.
		if !u.continues(c) {
			mismatch = errChanging
			return c
		}

		c.Unmarked = u.builder.Unmarked(c.Unmarked)
		return c.Append(u.segment, l.localEpochs())
	})
	if err := cmp.Or(err, mismatch); err != nil {
		return err
	}
	return l.writePage(ctx)
}

func (m *Manager) newName(s *state, base int64) string {
	return catalog.Name(base, s.view.LeaderEpoch, m.firstName+m.names.Add(1))
}

// put stores the objects of a segment. The caller has charged the quota.
func (l *Log) put(ctx context.Context, name string, from *source) error {
	_, err := l.m.o.Store.Put(ctx, name+catalog.LogSuffix, yield.ReaderAt(from), from.segment.Size, bucket.Condition{})
	if err == nil {
		_, err = bucket.Write(ctx, l.m.o.Store, name+catalog.IndexSuffix, from.index, bucket.Condition{})
	}
	if err != nil {
		return fmt.Errorf("uploading %s: %w", name, err)
	}
	l.m.uploaded.Add(from.segment.Size)
	return nil
}

// writePage keeps the catalog small.
func (l *Log) writePage(ctx context.Context) error {
	return l.exclusive(ctx, func(ctx context.Context) error {
		s := l.state.Load()
		if !s.owned || !s.NeedsPage() {
			return nil
		}
		name := l.m.newName(s, s.Segments[0].Base)
		next, page := s.MoveToPage(name)
		key := s.prefix + name + catalog.PageSuffix
		if _, err := bucket.Write(ctx, l.m.o.Store, key, page, bucket.Condition{}); err != nil {
			return err
		}
		if _, err := l.m.download(ctx, cacheKey{object: key}, int64(len(page)), catalog.Checksum(page)); err != nil {
			return err
		}
		return l.commit(ctx, *s, next)
	})
}
