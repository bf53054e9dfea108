package coordinator

import (
	"errors"
	"io"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
)

// Log is a shard's view of its partition.
type Log interface {
	// Append writes one batch, to be replicated, and returns the offset after it. It fails
	// with a wire.Code or a storage error: NOT_LEADER_OR_FOLLOWER once the Log's period of
	// leadership has ended. verified is storage.AppendRequest.Verified.
	Append(set []byte, verified int64) (end int64, err error)
	// Await is replica.Partition's.
	Await(offset int64, w replica.AckWaiter, index int) (wire.Code, bool)
	// Bounds returns the start and the end of the log.
	Bounds() (start, end int64)
	// Read fills buf with batches, from the one that holds offset to below upTo. The last
	// may be truncated. If buf is too small for the first batch, Read returns a larger
	// buffer.
	Read(offset, upTo int64, buf []byte) (read []byte, err error)
	// Confirmed reports whether the Log is known to have had every committed record from its beginning.
	// After a restart, the followers may have more.
	Confirmed() bool
	// Epoch is the coordinator epoch: the leader epoch in which the Log was made.
	Epoch() int32
	// MaxBatch is the largest batch that may be appended, in bytes.
	MaxBatch() int
}

// LeaderLog returns the Log of a partition for this broker's current period of
// leadership.
func LeaderLog(p *replica.Partition) Log { return leaderLog{p, p.View()} }

type leaderLog struct {
	*replica.Partition
	since *replica.View
}

func (l leaderLog) Append(set []byte, verified int64) (int64, error) {
	info, err := l.AppendSince(l.since, storage.AppendRequest{Records: set, LogAppendTime: -1, Origin: storage.Coordinator, Verified: verified})
	return info.LastOffset + 1, err
}

func (l leaderLog) Bounds() (start, end int64) {
	return l.Log().StartOffset(), l.Log().EndOffset()
}

func (l leaderLog) Confirmed() bool { return l.ConfirmedSince(l.since) }

func (l leaderLog) Epoch() int32 { return l.since.LeaderEpoch }

func (l leaderLog) MaxBatch() int { return int(l.Log().Config().MaxMessageBytes) }

func (l leaderLog) Read(offset, upTo int64, buf []byte) ([]byte, error) {
	l.Log().Verify(offset, len(buf)) // so that corruption is repaired, not only reported
	s, err := l.Log().Read(offset, len(buf), upTo, true)
	if err != nil {
		return nil, err
	}
	defer s.Release()
	if s.Len > len(buf) {
		buf = make([]byte, s.Len)
	}
	n, err := s.ReadAt(buf[:s.Len], 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return buf[:n], nil
}

// Code maps the error of an append to the code for a coordinator's client (as both
// GroupMetadataManager and TransactionStateManager do).
func Code(err error) wire.Code {
	switch code := storage.Code(err); code {
	case wire.UnknownTopicOrPartition, wire.NotEnoughReplicas, wire.NotEnoughReplicasAfterAppend, wire.RequestTimedOut:
		return wire.CoordinatorNotAvailable
	case wire.NotLeaderOrFollower, wire.KafkaStorageError:
		return wire.NotCoordinator
	case wire.MessageTooLarge, wire.RecordListTooLarge, wire.InvalidFetchSize:
		return wire.UnknownServerError
	default:
		return code
	}
}
