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
	cutSuffix         = ".cut" // ours: what recovery took off a log; Kafka ignores it
	deleteDirSuffix   = "-delete"
	futureDirSuffix   = "-future"
	strayDirSuffix    = "-stray"
	metadataTopic     = "__cluster_metadata"
	maxNameLen        = 255
	maxTopicLen       = 249
	offsetDigits      = 20
	maxSmallFile      = 64 << 20 // no file that is read whole is larger, but for:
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

// parseFolder reads a partition folder's name, topic-P.
func parseFolder(name string) (wire.TopicPartition, bool) {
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

// IsLogFolder tells whether a folder in a log directory has a partition's name, or that
// of a copy that is being made or of a log that was set aside.
func IsLogFolder(name string) bool {
	_, partition := parseFolder(name)
	_, future := parseFutureFolder(name)
	return partition || future || strings.HasSuffix(name, strayDirSuffix)
}

// mayBeFolder tells whether a partition's name is one for a folder, which a start
// would find again.
func mayBeFolder(tp wire.TopicPartition) bool {
	name := tp.String()
	_, ok := parseFolder(name)
	return ok && len(name) <= maxNameLen && !strings.ContainsAny(name, "/\x00")
}

// futureFolderName is the name for a copy in another log directory
// (UnifiedLog.logFutureDirName); unlike that of a deleted one it is not cut.
func futureFolderName(tp wire.TopicPartition) string {
	return tp.String() + "." + uniqueName() + futureDirSuffix
}

// MaxMovable is the longest name of a partition's folder that a copy's fits, with
// its suffix, into a file name.
const MaxMovable = maxNameLen - len(".") - 32 - len(futureDirSuffix)

// parseFutureFolder undoes futureFolderName.
func parseFutureFolder(name string) (wire.TopicPartition, bool) {
	name, ok := strings.CutSuffix(name, futureDirSuffix)
	dot := strings.LastIndexByte(name, '.')
	if !ok || dot < 0 || len(name)-dot-1 != 32 {
		return wire.TopicPartition{}, false
	}
	return parseFolder(name[:dot])
}

// isDeleteFolder tells whether a folder waits for its removal:
// topic-P.<32 hex digits>-delete.
func isDeleteFolder(name string) bool {
	name, ok := strings.CutSuffix(name, deleteDirSuffix)
	dot := strings.LastIndexByte(name, '.')
	if !ok || dot < 0 || len(name)-dot-1 != 32 {
		return false
	}
	_, err := hex.DecodeString(name[dot+1:])
	return err == nil && strings.Contains(name[:dot], "-")
}

// deleteFolderName is the name for a folder on its way out; the topic is cut so
// that the whole fits a file name (Kafka's UnifiedLog.logDeleteDirName).
func deleteFolderName(tp wire.TopicPartition) string {
	suffix := "-" + strconv.Itoa(int(tp.Partition)) + "." + uniqueName() + deleteDirSuffix
	return cutTopic(tp.Topic, maxNameLen-len(suffix)) + suffix
}

// strayFolderName is the name for the folder of a log that is set aside. It looks like
// a partition's: Apache Kafka 2.8 ends when it finds one that ends with -stray.
func strayFolderName(tp wire.TopicPartition) string {
	mark := "." + uniqueName() + ".stray"
	return wire.TopicPartition{Topic: cutTopic(tp.Topic, maxTopicLen-len(mark)) + mark, Partition: tp.Partition}.String()
}

func cutTopic(topic string, most int) string { return topic[:min(len(topic), most)] }

func uniqueName() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}
