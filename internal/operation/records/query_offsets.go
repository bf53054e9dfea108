package records

import (
	"errors"
	"fmt"
)

// ErrSeveralPartitions is the error of a query for the offsets of more than one partition.
var ErrSeveralPartitions = errors.New("each partition has its own offsets")

// OffsetRange is the offsets from First to Last, both included. Last is math.MaxInt64 if the range is open.
type OffsetRange struct{ First, Last int64 }

// narrow limits the query's only partition to its offsets. It fails if the log has none of them.
func (r *run) narrow(logs []partitionLog) error {
	if len(logs) != 1 {
		return ErrSeveralPartitions
	}
	l, wanted := &logs[0], r.Offsets
	r.Partitions = []int32{l.Partition} // one that is added later is not followed
	name := fmt.Sprintf("%s-%d", l.Topic, l.Partition)
	switch {
	case l.err != nil:
		return unavailable(logs)
	case wanted.Last < l.From:
		return fmt.Errorf("%s begins at offset %d, and its earlier records were deleted", name, l.From)
	case wanted.First == l.To && r.Follow:
	case wanted.First >= max(l.To, l.highWatermark):
		return fmt.Errorf("%s has no offset %d: its next record gets offset %d", name, wanted.First, l.highWatermark)
	case wanted.First >= l.To:
		return fmt.Errorf("an open transaction holds back %s from offset %d on, except with the isolation level read_uncommitted", name, l.To)
	case wanted.First < l.From:
		r.warnOnce("The records of %s below offset %d were deleted.", name, l.From)
	}
	l.From = max(l.From, wanted.First)
	if wanted.Last < l.To {
		l.To = wanted.Last + 1
		l.highWatermark = l.To // no open transaction holds back any of the range
	}
	return nil
}
