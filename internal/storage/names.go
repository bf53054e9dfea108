package storage

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"barnabas/internal/protocol/wire"
)

// The names of Kafka's files.
const (
	lockFile          = ".lock"
	cleanFile         = ".kafka_cleanshutdown"
	bootFile          = ".barnabas_boot_id"
	metaFile          = "meta.properties"
	highWatermarkFile = "replication-offset-checkpoint"
	recoveryPointFile = "recovery-point-offset-checkpoint"
	cleanerFile       = "cleaner-offset-checkpoint"
	logStartFile      = "log-start-offset-checkpoint"
	epochFile         = "leader-epoch-checkpoint"
	partitionFile     = "partition.metadata"
	logSuffix         = ".log"
	indexSuffix       = ".index"
	timeIndexSuffix   = ".timeindex"
	txnIndexSuffix    = ".txnindex"
	snapshotSuffix    = ".snapshot"
	deletedSuffix     = ".deleted"
	cleanedSuffix     = ".cleaned"
	swapSuffix        = ".swap"
	tmpSuffix         = ".tmp"
	cutSuffix         = ".cut" // ours: bytes truncated by recovery; Kafka ignores it
	deleteDirSuffix   = "-delete"
	futureDirSuffix   = "-future"
	strayDirSuffix    = "-stray"
	metadataTopic     = "__cluster_metadata"
	maxNameLen        = 255
	maxTopicLen       = 249
	offsetDigits      = 20
	maxSmallFile      = 64 << 20 // limit for files that are read whole, except snapshots
	maxSnapshot       = 1 << 30  // of some 23 million producers
)

// offsetName is the name of a file for a base offset: 20 digits and a suffix.
func offsetName(offset int64, suffix string) string {
	return fmt.Sprintf("%020d%s", offset, suffix)
}

// parseOffsetName undoes offsetName.
func parseOffsetName(name, suffix string) (int64, bool) {
	digits, ok := strings.CutSuffix(name, suffix)
	if !ok || len(digits) != offsetDigits {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 63)
	return int64(n), err == nil
}

// parsePartitionDir parses a partition directory's name, topic-P.
func parsePartitionDir(name string) (wire.TopicPartition, bool) {
	i := strings.LastIndexByte(name, '-')
	if i <= 0 || i == len(name)-1 {
		return wire.TopicPartition{}, false
	}
	p, err := strconv.ParseUint(name[i+1:], 10, 31)
	if err != nil || name[:i] == metadataTopic || strconv.FormatUint(p, 10) != name[i+1:] {
		return wire.TopicPartition{}, false
	}
	return wire.TopicPartition{Topic: name[:i], Partition: int32(p)}, true
}

// IsPartitionDir reports whether name is that of a partition directory, including
// future and stray ones.
func IsPartitionDir(name string) bool {
	_, partition := parsePartitionDir(name)
	_, future := parseFutureDir(name)
	return partition || future || strings.HasSuffix(name, strayDirSuffix)
}

// validDirName reports whether a partition's directory name is valid and would be
// recognized at startup.
func validDirName(tp wire.TopicPartition) bool {
	name := tp.String()
	_, ok := parsePartitionDir(name)
	return ok && len(name) <= maxNameLen && !strings.ContainsAny(name, "/\x00")
}

// futureDirName returns the name for a future log (UnifiedLog.logFutureDirName).
// Unlike deleteDirName it does not shorten the topic.
func futureDirName(tp wire.TopicPartition) string {
	return tp.String() + "." + uniqueName() + futureDirSuffix
}

// MaxMovable is the longest partition directory name whose future log's name still
// fits a file name.
const MaxMovable = maxNameLen - len(".") - 32 - len(futureDirSuffix)

// parseFutureDir undoes futureDirName.
func parseFutureDir(name string) (wire.TopicPartition, bool) {
	name, ok := strings.CutSuffix(name, futureDirSuffix)
	dot := strings.LastIndexByte(name, '.')
	if !ok || dot < 0 || len(name)-dot-1 != 32 {
		return wire.TopicPartition{}, false
	}
	return parsePartitionDir(name[:dot])
}

// isDeleteDir reports whether a directory awaits removal: topic-P.<32 hex
// digits>-delete.
func isDeleteDir(name string) bool {
	name, ok := strings.CutSuffix(name, deleteDirSuffix)
	dot := strings.LastIndexByte(name, '.')
	if !ok || dot < 0 || len(name)-dot-1 != 32 {
		return false
	}
	_, err := hex.DecodeString(name[dot+1:])
	return err == nil && strings.Contains(name[:dot], "-")
}

// deleteDirName returns the name for a deleted log. The topic is shortened to fit a
// file name (Kafka's UnifiedLog.logDeleteDirName).
func deleteDirName(tp wire.TopicPartition) string {
	suffix := "-" + strconv.Itoa(int(tp.Partition)) + "." + uniqueName() + deleteDirSuffix
	return shortenTopic(tp.Topic, maxNameLen-len(suffix)) + suffix
}

// strayDirName returns the name for a log that is set aside. It looks like a
// partition's, because Kafka 2.8 exits on a directory that ends in -stray.
func strayDirName(tp wire.TopicPartition) string {
	mark := "." + uniqueName() + ".stray"
	return wire.TopicPartition{Topic: shortenTopic(tp.Topic, maxTopicLen-len(mark)) + mark, Partition: tp.Partition}.String()
}

func shortenTopic(topic string, most int) string { return topic[:min(len(topic), most)] }

func uniqueName() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}
