package backup

import (
	"context"
	"errors"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/sys/pacing"
)

// maxReplaced bounds the keys that a sweep remembers. The next sweep merges the rest.
const maxReplaced = 200_000

// replacedObjects are the sources of one sweep's merges. They stay for a grace period: a store's listing
// may show a result only after a while, and a reader that found neither would call the records missing.
//
// The store has a list of them too (replaced_list.go). Otherwise controllers that change within each
// grace period would merge the same sources again and again, and never delete any.
type replacedObjects struct {
	keys       []string
	lastResult string // the key of the last object that the sweep wrote
	since      time.Time
	list       string // the key of the list in the store
}

// deleteAfterGrace waits for the grace period and then deletes the objects that a successful sweep has replaced,
// provided that checkSoleWriter succeeds. It must return before the next sweep begins. It ignores errors, because later
// sweeps try again.
func (s *Service) deleteAfterGrace(ctx context.Context, a *archive) {
	if len(a.replaced.keys) == 0 {
		return
	}
	if !pacing.Sleep(ctx, a.grace-time.Since(a.replaced.since)) {
		return
	}
	if s.checkSoleWriter(ctx, a) == nil {
		_ = a.deleteReplaced(ctx)
	}
}

// deleteReplaced deletes the sources of merges once their grace period is over, and keeps the keys that it could not
// delete for the next call. If the last merge result is missing from the store, it forgets the sources without
// deleting them.
func (a *archive) deleteReplaced(ctx context.Context) error {
	keys := a.replaced.keys
	if len(keys) == 0 || time.Since(a.replaced.since) < a.grace {
		return nil
	}
	switch _, err := a.store.Stat(ctx, a.replaced.lastResult); {
	case errors.Is(err, bucket.ErrNotFound): // the store may have gone back to a time before the merges
		return a.forgetReplaced(ctx)
	case err != nil:
		return err
	}
	deleted := make([]bool, len(keys))
	err := inParallel(sweepRequests, len(keys), func(i int) error {
		err := a.store.Delete(ctx, keys[i])
		deleted[i] = err == nil
		return err
	})
	a.replaced.keys = nil
	for i, key := range keys {
		if !deleted[i] {
			a.replaced.keys = append(a.replaced.keys, key)
		}
	}
	if err != nil {
		return err
	}
	return a.forgetReplaced(ctx)
}

func (a *archive) forgetReplaced(ctx context.Context) error {
	list := a.replaced.list
	a.replaced = replacedObjects{}
	return a.store.Delete(ctx, list)
}
