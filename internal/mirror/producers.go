package mirror

import (
	"context"
	"math"
	"math/rand/v2"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/record"
	"barnabas/internal/storage"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/zk/znode"
)

// Copied batches keep their producer ids, and every cluster counts those from 0. A local producer
// with the id of a copied one would be fenced, or have its batches dropped as duplicates. So a copy
// ends with a marker that clears the producer state of every replica, and of every mirror of it.
//
// The marker takes an offset. A cluster that has issued no id before its first link needs none: it
// moves its ids to a random range, which no other cluster uses.

const (
	idRange  = 1 << 36
	idRanges = 1 << 16 // all ids stay exact as JSON numbers
)

// moveProducerIDs makes new blocks begin after the result of to, which gets the end of the last reserved block, or -1.
func (m *Manager) moveProducerIDs(ctx context.Context, to func(last int64) int64) error {
	for {
		data, stat, err := m.o.Broker.ZooKeeper.Get(ctx, znode.ProducerIDBlock)
		block := znode.ProducerIDs{End: -1}
		if err == nil && len(data) > 0 {
			block, err = znode.DecodeProducerIDs(data)
		}
		if err != nil {
			return err
		}
		last := to(block.End)
		if last <= block.End {
			return nil
		}
		block = znode.ProducerIDs{Broker: m.o.Broker.ID, Start: last - znode.ProducerIDBlockSize + 1, End: last}
		if _, err := m.o.Broker.ZooKeeper.Set(ctx, znode.ProducerIDBlock, block.Encode(), stat.Version); !isConflict(err) {
			return err
		}
	}
}

// chooseProducerIDs gives the cluster a range of its own if it has issued no id.
func (m *Manager) chooseProducerIDs(ctx context.Context) error {
	first, unused := (1+rand.Int64N(idRanges))*2*idRange, false
	err := m.moveProducerIDs(ctx, func(last int64) int64 {
		if unused = last < 0; unused {
			return first
		}
		return last
	})
	if err != nil || !unused {
		return err
	}
	return m.store.update(ctx, func(next *state.Tree) error {
		next.Root.FirstProducerID = first
		return nil
	})
}

// avoidProducerIDs reports whether ids that this cluster has issued can collide with copied ones, which is so
// unless it is within a range of its own. In that case it also moves future blocks past maxCopied, since the
// copied producers may move here without a restart. It ignores a maxCopied in the upper half of the positive
// int64 values.
func (m *Manager) avoidProducerIDs(ctx context.Context, maxCopied int64) (collide bool, err error) {
	first := m.state().Root.FirstProducerID
	err = m.moveProducerIDs(ctx, func(last int64) int64 {
		collide = first == 0 || last < first || last >= first+idRange
		if collide && maxCopied > last && maxCopied < math.MaxInt64/2 {
			return maxCopied + idRange // beyond the source's range, if it has one
		}
		return last
	})
	return collide, err
}

func maxProducerID(producers []storage.ProducerInfo) (id int64) {
	for _, p := range producers {
		if p.ID != producerstate.ResetID {
			id = max(id, p.ID)
		}
	}
	return id
}

// isTransactional reports whether a producer has an open transaction or a marker in its log.
func isTransactional(p storage.ProducerInfo) bool {
	return p.ID != producerstate.ResetID && (p.TxnStart >= 0 || p.CoordinatorEpoch >= 0)
}

// finalMarkers returns the markers that abort the open transactions and, with reset, clear the
// producer state. Once they are appended, it returns none.
func finalMarkers(producers []storage.ProducerInfo, reset bool, now time.Time) (markers []record.Batch) {
	for _, p := range producers {
		if p.TxnStart >= 0 {
			producer := coordinator.Producer{ID: p.ID, Epoch: p.Epoch}
			abort := coordinator.Marker{Producer: producer, CoordinatorEpoch: max(p.CoordinatorEpoch, 0)}
			markers = append(markers, abort.Batch(now))
		}
	}
	// No producers is not enough: a follower may not have expired them yet.
	if cleared := len(producers) == 1 && producers[0].ID == producerstate.ResetID; reset && !cleared {
		markers = append(markers, coordinator.Marker{ID: producerstate.ResetID}.Batch(now))
	}
	return markers
}
