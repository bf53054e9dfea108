package layout

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
)

// The names of Kafka's files.
const (
	lockFile          = ".lock"
	CleanFile         = ".kafka_cleanshutdown"
	BootFile          = ".barnabas_boot_id"
	MetaFile          = "meta.properties"
	HighWatermarkFile = "replication-offset-checkpoint"
	RecoveryPointFile = "recovery-point-offset-checkpoint"
	CleanerFile       = "cleaner-offset-checkpoint"
	LogStartFile      = "log-start-offset-checkpoint"
	EpochFile         = "leader-epoch-checkpoint"
	PartitionFile     = "partition.metadata"
	LogSuffix         = ".log"
	IndexSuffix       = ".index"
	TimeIndexSuffix   = ".timeindex"
	TxnIndexSuffix    = ".txnindex"
	SnapshotSuffix    = ".snapshot"
	DeletedSuffix     = ".deleted"
	CleanedSuffix     = ".cleaned"
	SwapSuffix        = ".swap"
	TmpSuffix         = ".tmp"
	CutSuffix         = ".cut" // ours: bytes truncated by recovery; Kafka ignores it
	DeleteDirSuffix   = "-delete"
	FutureDirSuffix   = "-future"
	StrayDirSuffix    = "-stray"
	maxNameLen        = 255
	offsetDigits      = 20
	MaxSmallFile      = 64 << 20 // limit for files that are read whole, except snapshots
	MaxSnapshot       = 1 << 30  // of some 23 million producers
)

// The files of package redo.
const (
	// RedoFile has copies of the latest appends to the logs of a log directory.
	RedoFile = ".barnabas_redo_v2"
	// RedoFile13 is that of release 0.13.0, which would delete a file of this name that it cannot read.
	RedoFile13 = ".barnabas_redo"
	// RedoReplayedFile takes their place from the replay until the checkpoint has lost its flag.
	RedoReplayedFile = ".barnabas_redo_replayed"
	// RedoMarkerPrefix begins the name of a marker in a partition directory.
	RedoMarkerPrefix = "barnabas-redo."
)

// KRaftDir is the name that an import gives to KRaft's metadata log.
const KRaftDir = "barnabas.kraft"

// OffsetName is the name of a file for a base offset: 20 digits and a suffix.
func OffsetName(offset int64, suffix string) string {
	return fmt.Sprintf("%020d%s", offset, suffix)
}

// ParseOffsetName undoes OffsetName.
func ParseOffsetName(name, suffix string) (int64, bool) {
	digits, ok := strings.CutSuffix(name, suffix)
	if !ok || len(digits) != offsetDigits {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 63)
	return int64(n), err == nil
}

// ParsePartitionDir parses a partition directory's name, topic-P.
func ParsePartitionDir(name string) (wire.TopicPartition, bool) {
	i := strings.LastIndexByte(name, '-')
	if i <= 0 || i == len(name)-1 {
		return wire.TopicPartition{}, false
	}
	p, err := strconv.ParseUint(name[i+1:], 10, 31)
	if err != nil || name[:i] == topicname.ClusterMetadata || strconv.FormatUint(p, 10) != name[i+1:] {
		return wire.TopicPartition{}, false
	}
	return wire.TopicPartition{Topic: name[:i], Partition: int32(p)}, true
}

// IsPartitionDir reports whether name is that of a partition directory, including
// future and stray ones.
func IsPartitionDir(name string) bool {
	_, partition := ParsePartitionDir(name)
	_, future := ParseFutureDir(name)
	return partition || future || strings.HasSuffix(name, StrayDirSuffix)
}

// ValidDirName reports whether a partition's directory name is valid and would be
// recognized at startup.
func ValidDirName(tp wire.TopicPartition) bool {
	name := tp.String()
	_, ok := ParsePartitionDir(name)
	return ok && len(name) <= maxNameLen && !strings.ContainsAny(name, "/\x00")
}

// FutureDirName returns the name for a future log (UnifiedLog.logFutureDirName).
// Unlike DeleteDirName it does not shorten the topic.
func FutureDirName(tp wire.TopicPartition) string {
	return tp.String() + "." + UniqueName() + FutureDirSuffix
}

// MaxMovable is the longest partition directory name whose future log's name still
// fits a file name.
const MaxMovable = maxNameLen - len(".") - 32 - len(FutureDirSuffix)

// ParseFutureDir undoes FutureDirName.
func ParseFutureDir(name string) (wire.TopicPartition, bool) {
	name, ok := strings.CutSuffix(name, FutureDirSuffix)
	dot := strings.LastIndexByte(name, '.')
	if !ok || dot < 0 || len(name)-dot-1 != 32 {
		return wire.TopicPartition{}, false
	}
	return ParsePartitionDir(name[:dot])
}

// IsDeleteDir reports whether a directory awaits removal: topic-P.<32 hex
// digits>-delete.
func IsDeleteDir(name string) bool {
	name, ok := strings.CutSuffix(name, DeleteDirSuffix)
	dot := strings.LastIndexByte(name, '.')
	if !ok || dot < 0 || len(name)-dot-1 != 32 {
		return false
	}
	_, err := hex.DecodeString(name[dot+1:])
	return err == nil && strings.Contains(name[:dot], "-")
}

// DeleteDirName returns the name for a deleted log. The topic is shortened to fit a
// file name (Kafka's UnifiedLog.logDeleteDirName).
func DeleteDirName(tp wire.TopicPartition) string {
	suffix := "-" + strconv.Itoa(int(tp.Partition)) + "." + UniqueName() + DeleteDirSuffix
	return ShortenTopic(tp.Topic, maxNameLen-len(suffix)) + suffix
}

// StrayDirName returns the name for a log that is set aside. It looks like a
// partition's, because Kafka 2.8 exits on a directory that ends in -stray.
func StrayDirName(tp wire.TopicPartition) string {
	mark := "." + UniqueName() + ".stray"
	return wire.TopicPartition{Topic: ShortenTopic(tp.Topic, topicname.MaxLength-len(mark)) + mark, Partition: tp.Partition}.String()
}

func ShortenTopic(topic string, most int) string { return topic[:min(len(topic), most)] }

func UniqueName() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

// A power loss can drop the end of a segment and keep the next one. A follower would
// never fetch the missing records, and by itself the gap looks like one that compaction
// leaves. Syncing each segment before the roll rules that out, but stalls appends.
//
// Instead, a replicated log has an empty file, its mark:
//
//	.barnabas_unsynced.00000000000000000100
//
// It states that the log is durable below that offset, and that each segment whose base
// is above it began exactly where its predecessor ended. A gap before such a segment is
// therefore a torn tail, and recovery ends the log there (invariant 20).
//
// Checkpoints create and raise the mark. Whatever would leave another kind of gap above
// it first raises or removes it. A log without a durable mark syncs before it rolls. A
// clean shutdown removes the mark; Kafka ignores the file.
const MarkPrefix = ".barnabas_unsynced."

func ParseMark(name string) (int64, bool) {
	digits, ok := strings.CutPrefix(name, MarkPrefix)
	if !ok {
		return 0, false
	}
	return ParseOffsetName(digits, "")
}

func MarkName(offset int64) string { return MarkPrefix + OffsetName(offset, "") }

// Files in a partition directory that Kafka ignores.
const (
	// CompactionFile records what compaction has removed from the log.
	CompactionFile = ".barnabas_compaction"
	// CopyFile marks a future log whose directory already has the partition's name.
	CopyFile = ".barnabas_copy"
)
