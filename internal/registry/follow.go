package registry

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/registry/catalog"
	"barnabas/internal/sys/admission"
)

const (
	// fetchWait is below the default of request.timeout.ms.
	fetchWait = 5 * time.Second
	// fillingWait replaces it while the topic is filled, so that the end of that is noticed soon.
	fillingWait = 250 * time.Millisecond
	// retryPause follows a failed request, unless the metadata changes first.
	retryPause = 100 * time.Millisecond
	// quietFailures are not logged, because every change of leader causes a few.
	quietFailures = 10
	// maxOutage is how long a copy may go without a fetch before it is loaded again, because
	// compaction may have removed tombstones. delete.retention.ms is a day by default.
	maxOutage = time.Hour
	// maxBatchBytes bounds a decompressed batch.
	maxBatchBytes = 128 << 20
)

// replica is a catalog and how far it has followed the topic.
type replica struct {
	catalog   *catalog.Catalog
	leader    leader    // the last that has confirmed its log to contain these records
	start     int64     // of the log, when its load began
	offset    int64     // of the next record
	lastEpoch int32     // of the last batch; -1 if there is none
	copy      copyState // when its load began
}

// follower is the state of the goroutine that reads the topic.
type follower struct {
	*store
	replica   *replica // nil: load from the start
	published bool     // requests read replica
	began     time.Time
	fetched   time.Time
	failures  int // in a row
}

func (s *store) follow(ctx context.Context) {
	f := follower{store: s}
	for ctx.Err() == nil {
		changed := s.cluster.Metadata.Changed()
		err := f.step(ctx)
		if errors.Is(err, errDiverged) {
			s.log.Warn("the schema registry's topic has lost records; loading it again", "topic", wire.SchemasTopic)
			f.replica = nil
		}

		retry := time.After(retryPause)
		switch {
		case ctx.Err() != nil:
		case errors.Is(err, errNoTopic):
			f.replica, retry = nil, nil
			s.change(func() { s.mu.failure, s.mu.replica = nil, nil })
		case err != nil:
			if f.failures++; f.failures > quietFailures {
				s.warn("the schema registry cannot read its topic; retrying", "err", err)
			}
			s.change(func() { s.mu.failure = err })
		default:
			f.failures = 0
			f.collectGarbage()
			continue
		}

		select {
		case <-ctx.Done():
		case <-changed:
		case <-retry:
		}
	}
}

// collectGarbage lets a topic load that is larger than this broker's budget would allow. A load
// allocates several times what it keeps, faster than a concurrent collection frees it.
func (f *follower) collectGarbage() {
	loading := !f.published && f.replica != nil
	if loading && f.replica.catalog.Bytes() > admission.MemoryLimit()/8 {
		runtime.GC()
	}
}

// step fetches once.
func (f *follower) step(ctx context.Context) error {
	l, err := f.cluster.leader()
	if err != nil {
		return err
	}

	copied := f.cluster.copyState()
	sameLog := f.replica != nil && f.replica.leader.topic == l.topic && f.replica.copy == copied
	if !sameLog || time.Since(f.fetched) > maxOutage {
		start, err := f.cluster.offset(ctx, l, earliestOffset)
		if err != nil {
			return err
		}
		f.replica = &replica{catalog: catalog.New(), leader: l, start: start, offset: start, lastEpoch: -1, copy: copied}
		f.published, f.began, f.fetched = false, time.Now(), time.Now()
	}

	r, wait := f.replica, fetchWait
	if !f.published || r.leader != l || f.stats().Failing {
		wait = 0 // requests wait for the result
	} else if copied.filling {
		wait = fillingWait
	}
	got, err := f.cluster.fetch(ctx, l, r.offset, r.lastEpoch, wait)
	if err != nil {
		return err
	}
	if got.start > r.start && f.topic.last.Load().owned {
		return errDiverged // or the deleted records would be missed only after a restart
	}

	f.fetched = time.Now()
	apply := func() { r.leader, err = l, f.apply(got.set) }
	if f.published {
		f.change(func() { apply(); f.mu.failure = err })
		return err
	}

	// No request reads a replica before it is published, so its records are applied without the locks.
	before := r.offset
	apply()
	switch {
	case err != nil:
		return err
	case r.offset >= got.highWatermark:
		return f.publish(ctx, l)
	case r.offset == before:
		return fmt.Errorf("no record at offset %d, below the high watermark %d", r.offset, got.highWatermark)
	}
	return nil
}

// publish ends a load. A new leader's high watermark may lag, which ListOffsets reveals.
func (f *follower) publish(ctx context.Context, l leader) error {
	r := f.replica
	if end, err := f.cluster.offset(ctx, l, latestOffset); err != nil || r.offset < end {
		return err
	}
	f.change(func() {
		r.catalog.SkipIDsOf(f.mu.last)
		f.mu.replica, f.mu.last, f.mu.failure = r, r.catalog, nil
	})
	f.published = true
	subjects, versions := r.catalog.Size()
	f.log.Info("loaded schemas", "subjects", subjects, "versions", versions, "duration", time.Since(f.began).Round(time.Millisecond))
	return nil
}

// apply applies the complete batches of a fetch. A corrupt one is an error: skipping it
// would free its ids.
func (f *follower) apply(set []byte) error {
	r, batches := f.replica, record.Split(set)
	for batches.Next() {
		b := batches.Batch()
		err := b.Check()
		if err == nil && !b.Control() {
			err = b.Each(maxBatchBytes, f.applyRecord)
		}
		if err != nil {
			return fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)
		}
		r.offset, r.lastEpoch = max(r.offset, b.NextOffset()), b.LeaderEpoch()
	}
	if err := batches.Err(); !errors.Is(err, record.ErrTorn) {
		return err
	}
	return nil
}

func (f *follower) applyRecord(r *record.Record) error {
	if r.Offset < f.replica.offset {
		return nil
	}
	if err := f.replica.catalog.Apply(catalogRecord(r)); err != nil {
		f.skipped.Add(1)
		f.warn("the schema registry skipped a malformed record", "offset", r.Offset, "err", err)
	}
	return nil
}
