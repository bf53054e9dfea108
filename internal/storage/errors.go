package storage

import (
	"errors"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/disk"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/segment"
)

// The errors of this package; all but [CorruptionError] are compared with
// errors.Is. [Code] maps each to the protocol.
var (
	// ErrClosed: the log or manager was closed, or the log deleted.
	ErrClosed = segment.ErrClosed
	// ErrOffline: the log directory failed (an fsync, or a write that could not be undone)
	// and is unusable until the broker restarts.
	ErrOffline = disk.ErrOffline
	// ErrDiskFull: the disk of the log directory is almost full.
	ErrDiskFull = errors.New("disk is full")
	// ErrOffsetOutOfRange: the offset is below the log start or beyond the log end.
	ErrOffsetOutOfRange = errors.New("offset out of range")
	// ErrUnexpectedOffset: a follower's append does not continue the log.
	ErrUnexpectedOffset = errors.New("unexpected append offset")
	// ErrBatchTooLarge: the set is larger than segment.bytes.
	ErrBatchTooLarge = errors.New("record set is larger than a segment")
	// ErrOutOfOrderSequence: an idempotent producer skipped a sequence, or repeated a
	// batch that is no longer cached.
	ErrOutOfOrderSequence = producerstate.ErrOutOfOrderSequence
	// ErrProducerFenced: the producer's epoch is older than one seen.
	ErrProducerFenced = producerstate.ErrProducerFenced
	// ErrInvalidTxnState: a batch does not fit the producer's transaction.
	ErrInvalidTxnState = producerstate.ErrInvalidTxnState
	// ErrCoordinatorFenced: a transaction marker from an older coordinator.
	ErrCoordinatorFenced = producerstate.ErrCoordinatorFenced
	// ErrInvalidBatch: the record set is malformed.
	ErrInvalidBatch = segment.ErrInvalidBatch
	// ErrInconsistentTopicID: the directory belongs to another topic of the same name.
	ErrInconsistentTopicID = errors.New("inconsistent topic id")
	// ErrDamaged: the offsets are missing or corrupt, and await a repair.
	ErrDamaged = segment.ErrDamaged
	// ErrExists: the partition exists already.
	ErrExists = errors.New("partition exists")
	// ErrCaseCollision: the disk ignores case, and another topic's partition has the directory.
	ErrCaseCollision = errors.New("the disk ignores case")
	// ErrNotFound: no such partition here.
	ErrNotFound = errors.New("no such partition")
	// ErrPolicy: records of a compact-only topic are not deleted by offset.
	ErrPolicy = errors.New("cleanup.policy does not allow deleting records")
	// ErrNoDir: no log directory is online.
	ErrNoDir = errors.New("no log directory is online")
	// ErrNoSuchDir: the broker has no log directory of this name.
	ErrNoSuchDir = errors.New("no such log directory")
	// ErrMeta: meta.properties is corrupt or belongs to another broker or cluster.
	ErrMeta = metafile.ErrInvalid
)

// Code maps err to a protocol error code: wire.None for nil, the code itself if err
// wraps one, and KAFKA_STORAGE_ERROR for disk errors, as Kafka does, so that clients
// look for another leader.
func Code(err error) wire.Code {
	var code wire.Code
	var corrupt *CorruptionError
	switch {
	case err == nil:
		return wire.None
	case errors.Is(err, ErrClosed), errors.Is(err, ErrNotFound):
		return wire.NotLeaderOrFollower
	case errors.Is(err, ErrOffline), errors.Is(err, ErrNoDir), errors.Is(err, ErrDiskFull):
		return wire.KafkaStorageError
	case errors.Is(err, ErrOffsetOutOfRange):
		return wire.OffsetOutOfRange
	case errors.Is(err, ErrUnexpectedOffset), errors.Is(err, ErrMeta), errors.Is(err, ErrExists):
		return wire.UnknownServerError
	case errors.Is(err, ErrBatchTooLarge):
		return wire.RecordListTooLarge
	case errors.Is(err, ErrOutOfOrderSequence):
		return wire.OutOfOrderSequenceNumber
	case errors.Is(err, ErrProducerFenced):
		return wire.InvalidProducerEpoch
	case errors.Is(err, ErrInvalidTxnState):
		return wire.InvalidTxnState
	case errors.Is(err, ErrCoordinatorFenced):
		return wire.TransactionCoordinatorFenced
	case errors.Is(err, ErrInvalidBatch), errors.As(err, &corrupt):
		return wire.CorruptMessage
	case errors.Is(err, ErrInconsistentTopicID):
		return wire.InconsistentTopicID
	case errors.Is(err, ErrNoSuchDir):
		return wire.LogDirNotFound
	case errors.Is(err, ErrPolicy):
		return wire.PolicyViolation
	case errors.As(err, &code):
		return code
	default:
		return wire.KafkaStorageError
	}
}
