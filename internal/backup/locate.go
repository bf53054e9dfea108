package backup

import (
	"context"
	"errors"
	"slices"
	"sync"

	"barnabas/internal/bucket"
	"barnabas/internal/sys/semaphore"
)

// maxMoves is how often a reader follows a chunk that sweeps move: into a merged pack, into an object
// of its own, and into a larger one.
const maxMoves = 3

// indexRequests is how many indexes a locator reads at a time. A large cluster has thousands of packs,
// and the request that starts the restore of a topic waits for all of them to find the schemas.
const indexRequests = 32

// locator finds the chunks of partitions for a restore or a verification, while the backup's cluster may
// be moving them. It keeps the indexes of the packs, which all partitions need.
type locator struct {
	store bucket.Store
	lock  semaphore.Semaphore // guards the fields below

	indexed map[string]bool // the keys of the packs in packed; nil before the first listing
	packed  map[partitionID][]stored
	corrupt []string // the keys of the packs with a corrupt index
	denied  error    // of a pack whose index the store does not serve
}

func newLocator(store bucket.Store) *locator {
	return &locator{store: store, lock: semaphore.New(1), packed: map[partitionID][]stored{}}
}

// locate returns the extents of a copy. stale makes it list the packs again, for a caller whose read of an earlier
// result has failed.
//
// A listing can miss a chunk that is being moved, in both its places. So offsets from wanted on count as missing only
// if two listings in a row agree on them. If they may be in a pack that cannot be read, the extents come with an
// error for which isDenied holds.
func (l *locator) locate(ctx context.Context, id partitionID, c *logCopy, wanted int64, stale bool) ([]extent, error) {
	var confirmed []span
	for ; ; stale = true {
		packed, err := l.inPacks(ctx, id, stale) // first, since chunks move out of packs and never into them
		if err != nil {
			return nil, err
		}
		chunks, err := listChunks(ctx, l.store, id, packed)
		if err != nil {
			return nil, err
		}
		extents := c.extents(chunks)
		missing := holes(extents, wanted, c.End)
		if len(missing) == 0 {
			return extents, nil
		}
		if slices.Equal(missing, confirmed) {
			return extents, l.denial()
		}
		if stale {
			confirmed = missing
		}
	}
}

func (l *locator) denial() error {
	l.lock.Take()
	defer l.lock.Release()
	return l.denied
}

// inPacks returns a partition's packed chunks from the cached indexes. It refreshes those on first use, and if stale
// is set.
func (l *locator) inPacks(ctx context.Context, id partitionID, stale bool) ([]stored, error) {
	l.lock.Take()
	defer l.lock.Release()
	if stale || l.indexed == nil {
		if err := l.refresh(ctx); err != nil {
			return nil, err
		}
	}
	return slices.Clone(l.packed[id]), nil
}

// refresh forgets the packs that are gone, and reads the indexes that it lacks, including those that failed before. The
// caller holds l.lock.
func (l *locator) refresh(ctx context.Context) error {
	packs, err := listPacks(ctx, l.store)
	if err != nil {
		return err
	}
	kept := map[string]bool{}
	for _, p := range packs {
		if l.indexed[p.key] {
			kept[p.key] = true
		}
	}
	if len(kept) < len(l.indexed) {
		for id, chunks := range l.packed {
			l.packed[id] = slices.DeleteFunc(chunks, func(k stored) bool { return !kept[k.pack.key] })
		}
	}
	l.indexed = kept
	l.corrupt = nil
	l.denied = nil
	packs = slices.DeleteFunc(packs, func(p *pack) bool { return l.indexed[p.key] })
	for some := range slices.Chunk(packs, indexRequests) {
		if err := l.addIndexes(ctx, some); err != nil {
			return err
		}
	}
	return nil
}

// addIndexes reads the indexes of packs concurrently, and adds their chunks in the order of packs. A pack that is
// corrupt, denied or gone causes no error. The caller holds l.lock.
func (l *locator) addIndexes(ctx context.Context, packs []*pack) error {
	indexes := make([][]stored, len(packs))
	errs := make([]error, len(packs))
	var reads sync.WaitGroup
	for i, p := range packs {
		reads.Go(func() { indexes[i], errs[i] = p.readIndex(ctx, l.store) })
	}
	reads.Wait()
	var failure error
	for i, p := range packs {
		switch err := errs[i]; {
		case errors.Is(err, errCorrupt):
			l.corrupt = append(l.corrupt, p.key)
		case errors.Is(err, bucket.ErrNotFound): // its chunks have moved since the listing
		case errors.Is(err, bucket.ErrDenied):
			l.denied = err
		case err != nil:
			failure = err
		default:
			l.indexed[p.key] = true
		}
		for _, k := range indexes[i] {
			l.packed[k.partitionID()] = append(l.packed[k.partitionID()], k)
		}
	}
	return failure
}
