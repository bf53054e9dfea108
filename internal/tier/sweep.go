package tier

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/replica"
	"barnabas/internal/tier/catalog"
)

// purge deletes the objects that the log start offset has passed since the last round. What it
// misses is left to a sweep.
func (l *Log) purge(ctx context.Context) (err error) {
	old, s := l.purged, l.state.Load()
	if !s.owned { // the stored catalog may still list them (invariant 4)
		return nil
	}
	if l.purged = s; old.prefix != s.prefix || old.Start >= s.Start {
		return nil
	}
	defer func() {
		if err != nil || (s.Start > old.End && s.Bytes > old.Bytes) {
			l.swept = time.Time{}
		}
	}()
	var keys []string
	for segment, err := range l.waitingReader(ctx, old).segments(old.Start, s.Start, anyTime) {
		if err != nil {
			return err
		}
		if segment.End <= s.Start && !s.IsSetAside(segment.Name) {
			keys = slices.AppendSeq(keys, maps.Keys(objectSizes(segment)))
		}
	}
	for _, page := range old.Pages {
		if page.End <= s.Start {
			keys = append(keys, page.Name+catalog.PageSuffix)
		}
	}
	return l.deleteObjects(ctx, s, keys)
}

func (l *Log) deleteObjects(ctx context.Context, s *state, keys []string) error {
	for _, key := range keys {
		if err := l.m.o.Store.Delete(ctx, s.prefix+key); err != nil {
			return fmt.Errorf("deleting %s: %w", s.prefix+key, err)
		}
	}
	return nil
}

// listObjects returns the sizes of a partition's segments, indexes and pages.
func (l *Log) listObjects(ctx context.Context, s *state) (map[string]int64, error) {
	sizes := map[string]int64{}
	for object, err := range l.m.o.Store.List(ctx, s.prefix) {
		if err != nil {
			return nil, err
		}
		key := strings.TrimPrefix(object.Key, s.prefix)
		if _, ok := catalog.NameOf(key); ok {
			sizes[key] = object.Size
		}
	}
	return sizes, nil
}

// sweep compares a listing with the catalog. It repairs or reports what is missing, and deletes what
// was abandoned.
func (l *Log) sweep(ctx context.Context, v *replica.View) error {
	if !l.swept.IsZero() && time.Since(l.swept) < l.m.grace {
		return nil
	}

	return l.m.copiers.Do(ctx, func() error {
		localStart := l.local.StartOffset()
		s, err := l.refresh(ctx, v)
		if err != nil {
			return err
		}
		if err := l.checkGap(s, localStart); err != nil { // the catalog may be an old copy
			return err
		}

		unlisted, err := l.listObjects(ctx, s)
		if err != nil {
			return err
		}
		var damage error
		for segment, err := range l.waitingReader(ctx, s).segments(s.Start, s.End, anyTime) {
			if err != nil {
				return err
			}
			if err := tickOff(s, unlisted, objectSizes(segment)); err != nil && !l.repair(ctx, s, segment, err) {
				damage = cmp.Or(damage, fmt.Errorf("offsets %d-%d: %w", segment.Base, segment.End-1, err))
			}
		}

		for _, page := range s.Pages {
			expected := map[string]int64{page.Name + catalog.PageSuffix: page.IndexSize}
			damage = cmp.Or(damage, tickOff(s, unlisted, expected))
		}

		if err = cmp.Or(damage, l.deleteAbandoned(ctx, s, slices.Collect(maps.Keys(unlisted)))); err == nil {
			l.swept, l.sweeps = time.Now(), l.sweeps+1
		}
		return err
	})
}

// tickOff removes the expected objects from a listing, and fails unless it has them with their sizes.
func tickOff(s *state, listing, expected map[string]int64) (err error) {
	for key, want := range expected {
		if size, ok := listing[key]; !ok {
			err = fmt.Errorf("%s: %w", s.prefix+key, bucket.ErrNotFound)
		} else if size != want {
			err = fmt.Errorf("%s: %w", s.prefix+key, catalog.ErrCorrupt)
		}
		delete(listing, key)
	}
	return err
}

// setAsideRetention is at least the topic's retention, because all remote records were acknowledged.
func (l *Log) setAsideRetention() (ms int64) {
	c, least := l.local.Config(), l.m.o.Config.Load().Int64("log.set.aside.retention.ms")
	if !c.Delete || c.RetentionMs < 0 || least < 0 {
		return -1
	}
	return l.m.trusted(max(c.RetentionMs, least))
}

// deleteAbandoned deletes objects that s does not list. It first replaces exactly that version of the
// catalog. That shows that they are no later leader's, and defeats a delayed write that would list them.
func (l *Log) deleteAbandoned(ctx context.Context, s *state, keys []string) error {
	next, keep := s.Catalog, l.setAsideRetention()
	next.SetAside = slices.DeleteFunc(slices.Clone(s.SetAside), func(a catalog.SetAside) bool {
		return keep >= 0 && l.m.o.Now().UnixMilli()-a.At > keep
	})

	// If the log has gone back in time, an unlisted object may be the only copy of its records. Such objects are
	// set aside instead of deleted.
	newer, err := l.findNewer(ctx, s, keys)
	if err != nil {
		return err
	}
	next.SetAside = append(next.SetAside, newer...)

	keys = slices.DeleteFunc(keys, func(key string) bool {
		name, _ := catalog.NameOf(key)
		return next.IsSetAside(name)
	})
	if len(keys) == 0 && len(newer) == 0 {
		return nil
	}

	err = l.exclusive(ctx, func(ctx context.Context) error {
		if !s.owned || l.state.Load().version != s.version {
			return errChanging
		}
		return l.commit(ctx, *s, next)
	})
	if err != nil {
		return err
	}

	if len(newer) > 0 {
		l.m.events.Warn("the store has records that the log and its catalog may lack; setting them aside",
			"partition", l.p.TopicPartition.String(), "first_offset", newer[0].From, "prefix", s.prefix)
	}
	return l.deleteObjects(ctx, s, keys)
}

// findNewer looks among unlisted objects for records beyond the end that the log had at this leader's
// election. An upload that another process abandoned has none, unless the log has gone back in time.
// Then it may be their only copy.
func (l *Log) findNewer(ctx context.Context, s *state, keys []string) ([]catalog.SetAside, error) {
	known := max(s.view.EpochStart, s.Start)
	if l.m.wasFenced.Load() && l.sweeps == 0 { // the log may have grown, through any elections, before the takeover
		known = s.Start
	}
	var found catalog.Catalog
	for _, key := range slices.Sorted(slices.Values(keys)) {
		name, isIndex := strings.CutSuffix(key, catalog.IndexSuffix)
		base, epoch, number, _ := catalog.ParseName(name)
		own := number-l.m.firstName <= l.m.names.Load()
		kept := s.IsSetAside(name) || found.IsSetAside(name)
		if !isIndex || own || kept {
			continue
		}
		data, _, err := bucket.Read(ctx, l.m.o.Store, s.prefix+key)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.prefix+key, err)
		}
		end := base + 1
		if index := new(catalog.Index); json.Unmarshal(data, index) == nil && len(index.Chunks) > 0 {
			end = index.Chunks[len(index.Chunks)-1].End
		}
		if end > known {
			found.SetAside = append(found.SetAside, catalog.SetAside{From: base, Epoch: epoch, At: l.m.o.Now().UnixMilli()})
		}
	}
	return found.SetAside, nil
}
