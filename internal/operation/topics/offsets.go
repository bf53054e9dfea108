package topics

import (
	"context"
	"errors"
	"maps"
	"math"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The timestamps that have a special meaning in Offsets.
const (
	Latest        int64 = -1
	Earliest      int64 = -2
	MaxTimestamp  int64 = -3
	EarliestLocal int64 = -4
	LatestTiered  int64 = -5
)

const (
	// maxStalls is how many attempts in a row may find no further offset.
	maxStalls     = 3
	lookupBackoff = 200 * time.Millisecond
)

// errOmitted is the result for a topic or partition that a response lacks.
var errOmitted = errors.New("the broker's response omits it")

// Offsets returns the first offset at or after a timestamp for each partition of a set. An entry has
// Err if its lookup failed, and otherwise the Offset -1 if there is no such record. The error is
// that of a whole request.
//
// Lookups are repeated while fewer and fewer fail: a broker with a slow remote store responds with
// the offsets that it has found, and its downloads go on.
func Offsets(ctx context.Context, k *kgo.Client, set kadm.TopicsSet, millis int64) (kadm.ListedOffsets, error) {
	found := kadm.ListedOffsets{}
	fewest := math.MaxInt
	stalls := 0
	for len(set) > 0 {
		listed, err := operation.OffsetQuery{Timestamp: millis}.List(ctx, k.Request, set)
		if err != nil {
			return nil, err
		}
		for topic, partitions := range listed {
			if found[topic] == nil {
				found[topic] = partitions
			}
			maps.Copy(found[topic], partitions)
		}

		set = nil
		pending := 0
		found.Each(func(o kadm.ListedOffset) {
			if worthRetrying(o.Err) {
				set.Add(o.Topic, o.Partition)
				pending++
			}
		})

		stalls++
		if pending < fewest {
			fewest = pending
			stalls = 1
		}
		if pending == 0 || stalls == maxStalls {
			break
		}

		if !pacing.Sleep(ctx, lookupBackoff) {
			return nil, ctx.Err()
		}
	}
	return found, nil
}

// worthRetrying reports whether a partition's leader may soon find the offset. kgo itself retries
// when the leader has changed.
func worthRetrying(err error) bool {
	return errors.Is(err, kerr.KafkaStorageError) || errors.Is(err, kerr.RequestTimedOut) || errors.Is(err, kerr.OffsetNotAvailable)
}
