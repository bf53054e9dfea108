package api

import (
	"context"
	"errors"
	"slices"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/tier"
)

// dropTierLeftovers removes the keys with which tiering was turned off, once the broker's properties are
// gone too. They are invalid then, and would block every other change.
func (b *Broker) dropTierLeftovers(overrides map[string]string, a alteration) {
	if b.Tier.Enabled() || !config.DeletesRemote(overrides) {
		return
	}
	for _, key := range []string{"remote.log.copy.disable", "remote.log.delete.on.disable"} {
		if !a.touches(key) {
			delete(overrides, key)
		}
	}
}

// resumesSoon reports whether tier.Log.MayResume is worth waiting out.
func (b *Broker) resumesSoon(p *replica.Partition) bool {
	t := b.Tier.Log(p)
	return t != nil && t.MayResume() && t.Problem() == nil
}

// awaitsCatalog reports whether only the catalog, which the leader lacks, can show that a follower's
// records below the local start have not diverged. A member of the ISR has the committed ones, so it
// keeps replicating while the store is down.
func (f *fetching) awaitsCatalog(p *fetchPartition, log *storage.Log) bool {
	localStart := log.StartOffset()
	hasOlder := max(p.logStart, 0) < localStart && p.offset >= localStart
	if !hasOlder || p.fetchEpoch < 0 || slices.Contains(p.part.View().ISR, f.replica) {
		return false
	}
	t := f.b.Tier.Log(p.part)
	return t != nil && !t.KnowsEndOf(p.fetchEpoch)
}

// records returns what a fetch that is no follower's may read. A repair stays within the local log.
func (f *fetching) records(p *fetchPartition, log *storage.Log) replica.Records {
	if f.replica == replica.RepairReplicaID {
		return log
	}
	return p.part.Records()
}

// readFailed returns the code for an error of a consumer's read. A pending download has none.
func (f *fetching) readFailed(d *fetched, err error) wire.Code {
	if errors.Is(err, replica.ErrPending) {
		d.release()
		d.postponed = true
		f.downloading = true
		return wire.None
	}
	return storage.Code(err)
}

// urgent reports whether a result ends the wait for min_bytes. Remote records do, since a read ends
// with its chunk. A failure of the remote store does not, or consumers would retry in a tight loop.
func (d *fetched) urgent() bool {
	if d.remote {
		return d.size() > 0 || (d.code != wire.None && d.code != wire.KafkaStorageError)
	}
	return d.code != wire.None || d.diverging.Epoch >= 0 || d.preferred >= 0
}

// waitLimit returns how long the fetch may be parked.
func (f *fetching) waitLimit() time.Duration {
	if !f.downloading {
		return f.maxWait
	}

	forDownload := f.b.Config.Load().Duration("remote.fetch.max.wait.ms")
	switch {
	case f.bytes == 0:
		return max(f.maxWait, forDownload)
	case f.expectsAll(): // a slow store must not hold up the other partitions for longer
		return forDownload
	}
	return f.maxWait
}

// findTiered is a client's lookup of an offset that may be remote.
func findTiered(ctx context.Context, t *tier.Log, timestamp int64) (at storage.TimestampOffset, found bool, err error) {
	switch timestamp {
	case earliestOffset:
		at.Offset, err = t.Earliest(ctx)
		found = true
	case latestTiered:
		at.Offset, found, err = t.Uploaded(ctx)
		at.Offset--
	case pendingUpload:
		at.Offset, found, err = t.Uploaded(ctx)
	case maxTimestampOffset:
		return t.MaxTimestamp(ctx)
	default:
		return t.Search(ctx, timestamp)
	}
	at.Timestamp, at.LeaderEpoch = -1, t.EpochForOffset(at.Offset)
	return at, found, err
}

// logStart returns the log start offset for a Produce response. Storage has reported the local one.
func (p *producing) logStart(d *produced) int64 {
	if d.info.LogStartOffset > 0 {
		if t := p.b.Tier.Log(d.part); t != nil {
			return t.StartOffset()
		}
	}
	return d.info.LogStartOffset
}
