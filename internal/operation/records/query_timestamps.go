package records

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// These bound what a query spends on looking for skipped records without a timestamp. The last batch
// that it fetches can still be large, and under a low quota that delays the client's next command.
const (
	maxTimestampProbes    = 16
	timestampProbeBytes   = 32 << 10 // the batch that exceeds it is the last
	timestampProbeTimeout = 5 * time.Second
)

// timestampConsequence returns what the query does with records that have no timestamp, or "" if it
// does not depend on timestamps.
func (r *run) timestampConsequence() string {
	switch {
	case !r.Since.IsZero():
		return "they are left out"
	case !r.Until.IsZero(), r.Last != nil && len(r.leaders) > 1:
		return "they count as the oldest"
	}
	return ""
}

// checkingTimestamps returns a visitor that also warns of the first record without a timestamp.
func (r *run) checkingTimestamps(visit func(Record) bool) func(Record) bool {
	consequence := r.timestampConsequence()
	if consequence == "" {
		return visit
	}

	return func(record Record) bool {
		if !r.lacksTimestamps && !record.HasTimestamp() {
			r.lacksTimestamps = true
			r.warnOnce("Records of %s have no timestamp, as at offset %d of partition %d, so %s. "+
				"The topic config message.timestamp.type=LogAppendTime gives one to new records.",
				r.Topic, record.Offset, record.Partition, consequence)
		}
		return visit(record)
	}
}

// probeSkipped checks the last record that Since has skipped in some partitions. A broker's search by
// time skips records without a timestamp however new they are, so the query itself never sees them.
// It leaves out a record that is only in a remote store, from which the broker would download megabytes for it.
func (r *run) probeSkipped(ctx context.Context, logs []partitionLog) {
	if r.Since.IsZero() || r.Offsets != nil || r.lacksTimestamps {
		return
	}

	// A probe counts against a quota, and would delay the records that follow. Those are checked as they arrive.
	if r.Follow {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, timestampProbeTimeout)
	defer cancel()

	var probes []Span
	r.listLocalStarts(ctx, logs, func(l *partitionLog, start int64) {
		if start < l.From && len(probes) < maxTimestampProbes {
			probes = append(probes, Span{Topic: l.Topic, Partition: l.Partition, Leader: r.leaders[l.Partition], From: l.From - 1, To: l.From})
		}
	})

	fetched := 0
	reader := Reader{Client: r.client, PastStable: !r.CommittedOnly, probedBytes: &fetched}
	check := r.checkingTimestamps(func(Record) bool { return false })
	for _, probe := range probes {
		if r.lacksTimestamps || fetched > timestampProbeBytes {
			return
		}
		_, _ = reader.Fetch(ctx, probe, check) // the result of the query does not depend on it
	}
}

// listLocalStarts calls found with the first offset on the leader's disk, for each log whose leader responds.
func (r *run) listLocalStarts(ctx context.Context, logs []partitionLog, found func(*partitionLog, int64)) {
	starts := map[int32]int64{}
	logs = slices.Clone(logs)
	r.list(ctx, logs, earliestLocal, readUncommitted, func(l *partitionLog, start int64) { starts[l.Partition] = start })

	// A broker that predates tiered storage rejects this lookup, or takes it for a time and may find no
	// record. Its whole log is local.
	var whole []partitionLog
	for _, l := range logs {
		switch start := starts[l.Partition]; {
		case errors.Is(l.err, kerr.UnsupportedVersion), start < 0:
			whole = append(whole, partitionLog{Span: l.Span})
		case l.err == nil:
			found(&l, start)
		}
	}
	r.list(ctx, whole, earliest, readUncommitted, found)
}
