package backup

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"barnabas/internal/protocol/record"
)

const (
	// Neighboring chunks are merged if at least minMerged of them fit into mergedBytes. That bounds both
	// the number of objects and how often a byte is written again.
	minMerged   = 8
	mergedBytes = 4 << 20
	// sweepRequests is how many requests a sweep has in flight.
	sweepRequests = 8
)

// join concatenates the batches of sorted chunks that continue one another, so that none is repeated within a result.
// The results are clear chunks. It begins a new one at a gap, at another run, and once a chunk has grown beyond
// mergedBytes. In the last case, the two results may overlap.
func join(parts []loaded) (joined []loaded) {
	for _, p := range parts {
		n := len(joined)
		isFull := n > 0 && len(joined[n-1].data) > mergedBytes && p.end > joined[n-1].end
		if n == 0 || !joined[n-1].continuesIn(p.chunk) || isFull {
			joined = append(joined, loaded{p.chunk, slices.Clip(p.data)})
			continue
		}
		k := &joined[len(joined)-1]
		k.seq = max(k.seq, p.seq) // also if p adds nothing, since its snapshot now needs k (invariant 2)
		if p.end <= k.end {
			continue
		}
		repeated := 0
		for batches := record.Split(p.data); p.first < k.end && batches.Next(); {
			if batches.Batch().NextOffset() <= k.end {
				repeated = batches.Whole()
			}
		}
		k.data = append(k.data, p.data[repeated:]...)
		k.end = p.end
	}
	for i, k := range joined {
		joined[i] = clearChunk(k.chunk, k.data)
	}
	return joined
}

// rejoin is join with results that are ready to be stored. Chunks of a sealed run can be from a round whose snapshot
// the sweep does not know yet.
func (s *sweep) rejoin(parts []loaded) []loaded {
	joined := join(parts)
	for i, k := range joined {
		if s.last.Sealed || isSealedRun(k.run) {
			joined[i] = s.store.seal(k)
		}
	}
	return joined
}

// continuesIn reports whether a chunk that sorts later follows without a gap.
func (k chunk) continuesIn(next chunk) bool { return k.sameRun(next) && next.first <= k.end }

// planMerges returns the groups of a partition's sorted chunks that should each become one. A chunk with
// removed records is left alone, or it would grow for as long as the log does, and never expire.
func planMerges(c *logCopy, chunks []stored) (groups [][]stored) {
	chunks = slices.DeleteFunc(slices.Clone(chunks), func(k stored) bool { return k.first < c.Start || !c.needs(k.chunk) })
	for len(chunks) >= minMerged {
		whole, size, n := chunks[0].chunk, chunks[0].size, 1
		for ; n < len(chunks) && whole.continuesIn(chunks[n].chunk); n++ {
			if chunks[n].end <= whole.end { // it adds no bytes, like the sources of an interrupted merge
				continue
			}
			size += chunks[n].size
			if size > mergedBytes {
				break
			}
			whole.end = chunks[n].end
		}
		if len(partsOf(whole, chunks[:n])) < minMerged {
			n = 1
		} else {
			groups = append(groups, chunks[:n])
		}
		chunks = chunks[n:]
	}
	return groups
}

// partsOf returns the chunks that a merged one replaces. One with the same offsets stays, so that two
// sweeps that run at once cannot delete each other's result (invariant 9).
func partsOf(whole chunk, group []stored) []stored {
	return slices.DeleteFunc(slices.Clone(group), func(k stored) bool { return k.first == whole.first && k.end == whole.end })
}

// merge writes a group of planMerges as one chunk, and notes its parts as replaced. It writes nothing
// if one of them is corrupt or gone.
func (s *sweep) merge(ctx context.Context, group []stored) error {
	parts := make([]loaded, len(group))
	err := inParallel(sweepRequests, len(group), func(i int) error {
		data, err := group[i].read(ctx, s.store)
		parts[i] = loaded{group[i].chunk, data}
		return err
	})
	if err != nil {
		return err
	}
	joined := s.rejoin(parts)
	if len(joined) != 1 {
		return errors.New("the store lists objects as smaller than they are")
	}
	if err := joined[0].write(ctx, s.store); err != nil {
		return err
	}
	s.lastResult = joined[0].key()
	for _, k := range partsOf(joined[0].chunk, group) {
		s.replaced[k.key()] = true
	}
	return nil
}

// inParallel calls f with each index below n, on goroutines that end before it returns. After an error the workers
// take no further index, and the first error is returned.
func inParallel(workers, n int, f func(i int) error) error {
	var next atomic.Int64
	var failure atomic.Pointer[error]
	var running sync.WaitGroup
	for range min(workers, n) {
		running.Go(func() {
			for failure.Load() == nil {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				if err := f(i); err != nil {
					failure.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	running.Wait()
	if err := failure.Load(); err != nil {
		return *err
	}
	return nil
}
