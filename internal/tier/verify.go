package tier

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/tier/catalog"
)

// A check fails unless the objects of a segment are intact.
type check func(context.Context, *state, catalog.Entry) error

// checkObjects checks the remote copies of the local records below an offset, and repairs them.
// It returns how far the local records may be deleted, even with an error.
func (l *Log) checkObjects(ctx context.Context, s *state, below int64, check check) (int64, error) {
	began, checked := time.Now(), max(l.local.StartOffset(), s.Start)
	for segment, err := range l.waitingReader(ctx, s).segments(checked, below, anyTime) {
		if err == nil {
			if err = check(ctx, s, segment); isDamage(err) && l.repair(ctx, s, segment, err) {
				err = check(ctx, s, segment)
			}
		}
		if err != nil {
			return min(checked, below), err
		}
		if checked = segment.End; time.Since(began) > stepTime {
			l.due.wake()
			return min(checked, below), nil
		}
	}
	return min(max(checked, s.End), below), nil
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
	content := &yieldingReader{from: body}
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
	if !same || l.m.checkMark(ctx) != nil || l.put(ctx, s.prefix+segment.Name, source) != nil {
		return false
	}
	l.m.repaired.Add(1)
	l.m.events.Warn("uploaded a segment again", "partition", l.p.TopicPartition.String(), "cause", cause)
	return true
}
