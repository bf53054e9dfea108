package tier

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/sys/yield"
	"barnabas/internal/tier/catalog"
)

// sizeChecks lets a follower, which needs two requests for a segment, keep up with a leader's catalog writes.
const sizeChecks = 3

// A check fails unless the objects of a segment are intact.
type check func(context.Context, *state, catalog.Entry) error

// checkObjects checks the remote copies of the local records below an offset, and repairs them. Each check
// holds one of the slots. It returns how far the local records may be deleted, even with an error.
func (l *Log) checkObjects(ctx context.Context, s *state, below int64, slots semaphore.Semaphore, check check) (int64, error) {
	began := time.Now()
	checked := max(l.local.StartOffset(), s.Start) // belongs to the pipeline until it has ended
	p := newPipeline(ctx, slots, l.m.window())

	var unlisted error
	outOfTime := false
	for segment, err := range l.waitingReader(ctx, s).segments(checked, below, anyTime) {
		unlisted = err
		if err != nil || !p.reserve() {
			break
		}

		p.start(func() error {
			err := check(p.ctx, s, segment)
			if isDamage(err) && l.repair(p.ctx, s, segment, err) {
				err = check(p.ctx, s, segment)
			}
			return err
		}, func() error {
			checked = segment.End
			return nil
		})

		if outOfTime = time.Since(began) > stepTime; outOfTime {
			l.due.Wake()
			break
		}
	}

	if err := cmp.Or(p.wait(), unlisted); err != nil || outOfTime {
		return min(checked, below), err
	}
	return min(max(checked, s.End), below), nil
}

// checkPresent is checkObjects by size alone. That is no transfer, so it waits for none.
func (l *Log) checkPresent(ctx context.Context, s *state, below int64) (int64, error) {
	return l.checkObjects(ctx, s, below, semaphore.New(sizeChecks), l.checkSizes)
}

// objectSizes returns the size of each object of a segment.
func objectSizes(segment catalog.Entry) map[string]int64 {
	return map[string]int64{
		segment.Name + catalog.LogSuffix:   segment.Size,
		segment.Name + catalog.IndexSuffix: segment.IndexSize,
	}
}

func (l *Log) checkSizes(ctx context.Context, s *state, segment catalog.Entry) error {
	for key, size := range objectSizes(segment) {
		object, err := l.m.o.Store.Stat(ctx, s.prefix+key)
		if err == nil && object.Size != size {
			err = catalog.ErrCorrupt
		}
		if err != nil {
			return fmt.Errorf("%s: %w", s.prefix+key, err)
		}
	}
	return nil
}

// checkContent reads both objects, past the caches.
func (l *Log) checkContent(ctx context.Context, s *state, segment catalog.Entry) error {
	name := s.prefix + segment.Name
	data, err := l.m.download(ctx, cacheKey{object: name + catalog.IndexSuffix}, segment.IndexSize, segment.IndexCRC)
	if err != nil {
		return err
	}
	var index catalog.Index
	if err := json.Unmarshal(data, &index); err != nil || len(index.Chunks) == 0 {
		return err
	}

	body, _, err := l.m.o.Store.Get(ctx, name+catalog.LogSuffix, 0, segment.Size)
	if err != nil {
		return fmt.Errorf("%s: %w", name+catalog.LogSuffix, err)
	}
	defer body.Close()

	data = newBuffer(min(segment.Size, catalog.ChunkSize))
	defer recycle(data)
	content := yield.Reader(body)
	for _, c := range index.Chunks {
		data = slices.Grow(data[:0], int(c.Size))[:c.Size]
		if err := readChecked(content, data, c.CRC); err != nil {
			return fmt.Errorf("%s: %w", name+catalog.LogSuffix, err)
		}
	}
	return nil
}

// repair uploads a segment again if the local log yields the same bytes, and reports whether it did.
// That changes no catalog, so any replica may do it.
func (l *Log) repair(ctx context.Context, s *state, segment catalog.Entry, cause error) bool {
	source, err := readSource(ctx, l.local, segment.Base, segment.End)
	if err != nil {
		return false
	}
	defer source.release()

	same := source.segment.IndexCRC == segment.IndexCRC && source.segment.Size == segment.Size
	if !same || l.m.checkMark(ctx) != nil {
		return false
	}

	// A follower compares only the sizes before it deletes what may be the last local copy.
	if l.m.copyQuota.take(ctx, segment.Size) != nil || l.put(ctx, s.prefix+segment.Name, source, bucket.CheckedByStore) != nil {
		return false
	}

	l.m.repaired.Add(1)
	l.m.events.Warn("uploaded a segment again", "partition", l.p.TopicPartition.String(), "cause", cause)
	return true
}
