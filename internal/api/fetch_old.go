package api

import "barnabas/internal/protocol/wire"

// Before version 3, a fetch has no limit for its whole response, so its client expects the records of
// every partition that has any. Some clients take a partition without a complete message for a gap, and
// skip an offset. Others report a message that is too large.
//
// So the broker's own limits never empty or shorten a partition of such a fetch. Its partitions do not
// take turns at checking spans, and it waits for remote records. A partition that still cannot be served,
// because of a slow download or fetch.max.bytes, gets NOT_LEADER_OR_FOLLOWER, which every client retries.
// It cannot be left out: the SimpleConsumers of Kafka and kafka-python throw if a partition is missing.

// expectsAll reports whether the client is such a consumer.
func (f *fetching) expectsAll() bool { return f.q.Version < 3 && f.replica < 0 }

// crowdedOut reports whether the partitions before p have left it less room than such a consumer allows it.
func (f *fetching) crowdedOut(p *fetchPartition) bool {
	return f.expectsAll() && f.bytes > 0 && f.maxBytes-f.bytes < p.maxBytes
}

// askToRetry returns the result for a partition whose records are postponed.
func askToRetry(p *fetchPartition) fetched {
	d := newFetched(p)
	d.code = wire.NotLeaderOrFollower
	return d
}

// awaitsDownload reports whether the fetch waits for remote records, whatever else it has found.
func (f *fetching) awaitsDownload() bool { return f.downloading && f.expectsAll() }
