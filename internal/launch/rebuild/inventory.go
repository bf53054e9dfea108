package rebuild

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"strconv"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/origin/zkmove"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/leaderepoch"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/quorum"
)

const (
	inventoryVersion = 1
	// producerIDFile is written by package membership.
	producerIDFile = ".barnabas_producer_id"
	// maxProducerID leaves room for new ids. A higher one is corrupt.
	maxProducerID = math.MaxInt64 / 4 * 3
)

// Inventory lists the logs of a stopped node. As JSON, it is copied between machines.
type Inventory struct {
	Version   int    `json:"version"`
	ClusterID string `json:"cluster_id"` // empty if the node has no log directory
	Node      int32  `json:"node"`
	// Metadata is the node's keeper.dir, if that still holds data.
	Metadata string `json:"metadata,omitempty"`
	// OpenWithoutACLs says that the node would admit everybody once the ACLs are gone.
	OpenWithoutACLs bool `json:"open_without_acls,omitempty"`
	// Tiering says that the node has a remote store.
	Tiering bool `json:"tiering,omitempty"`
	// ProducerID is the last id of the node's latest block, or 0 if it has recorded none.
	ProducerID int64 `json:"producer_id,omitempty"`
	// Moves are the ids that the node requires of an external ZooKeeper.
	Moves []string `json:"moves,omitempty"`
	Logs  []Log    `json:"logs"`
}

// Log is one replica.
type Log struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	TopicID     string `json:"topic_id,omitempty"`
	LeaderEpoch int32  `json:"leader_epoch"` // the latest, or -1
	Compacted   bool   `json:"compacted,omitempty"`
}

// OfNode takes the inventory of the node that has a configuration.
func OfNode(fsys vfs.FS, c *config.Broker) (Inventory, error) {
	in := Inventory{Version: inventoryVersion, Node: c.ID()}
	if !c.ControllerOnly() {
		var err error
		in, err = OfDirs(fsys, c.LogDirs())
		if err != nil {
			return in, err
		}
		in.OpenWithoutACLs = c.HasAuthorizer() && c.Bool("allow.everyone.if.no.acl.found")
		in.Tiering = c.Bool(config.TierEnable)
	}
	if c.EmbeddedKeeper() && !c.BrokerOnly() && holdsMetadata(fsys, c.String("keeper.dir")) {
		in.Metadata = c.String("keeper.dir")
	}
	return in, nil
}

// holdsMetadata counts a directory that cannot be read as one with data.
func holdsMetadata(fsys vfs.FS, keeperDir string) bool {
	files, err := fsys.ReadDir(filepath.Join(keeperDir, keeper.StoreSubdir))
	unreadable := err != nil && !errors.Is(err, fs.ErrNotExist)
	return len(files) > 0 || unreadable || quorum.IsDir(fsys, keeperDir)
}

// OfDirs takes the inventory of log directories that belong to one node.
func OfDirs(fsys vfs.FS, dirs []string) (Inventory, error) {
	in := Inventory{Version: inventoryVersion}
	for _, dir := range dirs {
		if _, err := fsys.Stat(filepath.Join(dir, layout.MetaFile)); err != nil {
			return in, fmt.Errorf("%s is not a log directory that a broker has used: %w", dir, err)
		}
		if layout.CheckUnused(fsys, dir) != nil {
			return in, fmt.Errorf("%s is in use: stop all nodes first", dir)
		}

		logs, err := logsIn(fsys, dir)
		if err != nil {
			return in, err
		}
		in.Logs = append(in.Logs, logs...)
		in.ProducerID = max(in.ProducerID, lastProducerID(fsys, dir))
		if id := zkmove.Recorded(fsys, dir); id != "" {
			in.Moves = append(in.Moves, id)
		}
	}

	identity, err := metafile.ReadIdentity(fsys, dirs)
	if err != nil {
		return in, err
	}
	if identity.BrokerID < 0 {
		return in, fmt.Errorf("%s names no broker", filepath.Join(dirs[0], layout.MetaFile))
	}

	in.ClusterID = identity.ClusterID
	in.Node = identity.BrokerID
	return in, nil
}

// lastProducerID returns 0 for a directory without a readable record, such as Kafka's.
func lastProducerID(fsys vfs.FS, dir string) int64 {
	data, _ := layout.ReadIfPresent(fsys, filepath.Join(dir, producerIDFile), layout.MaxSmallFile)
	if text, err := vfs.VerifyChecksum(data); err == nil { // earlier releases wrote only the number
		data = text
	}
	id, err := strconv.ParseInt(strings.TrimSpace(string(data)), 10, 64)
	if err != nil || id > maxProducerID {
		return 0
	}
	return id
}

func logsIn(fsys vfs.FS, dir string) ([]Log, error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	cleaned := cleanedOffsets(fsys, dir)
	var logs []Log
	for _, entry := range entries {
		tp, isPartition := layout.ParsePartitionDir(entry.Name())
		if !isPartition || storage.IsStrayTopic(tp.Topic) {
			continue
		}
		path := filepath.Join(dir, entry.Name())
		if info, err := fsys.Stat(path); err == nil && !info.IsDir() {
			continue
		}
		log, err := readLog(fsys, path, tp)
		if err != nil {
			return nil, fmt.Errorf("%s: %w; correct that, or move the directory away if another replica has the partition", path, err)
		}
		log.Compacted = cleaned[tp] > 0
		logs = append(logs, log)
	}
	return logs, nil
}

// cleanedOffsets only supports a hint, so a checkpoint that cannot be read has no entries.
func cleanedOffsets(fsys vfs.FS, dir string) map[wire.TopicPartition]int64 {
	data, _ := layout.ReadIfPresent(fsys, filepath.Join(dir, layout.CleanerFile), layout.MaxSmallFile)
	offsets, _ := checkpoint.ParseOffsets(data)
	return offsets
}

func readLog(fsys vfs.FS, path string, tp wire.TopicPartition) (Log, error) {
	log := Log{Topic: tp.Topic, Partition: tp.Partition, LeaderEpoch: -1}
	id, err := metafile.ReadTopicID(fsys, path)
	if err != nil {
		return log, err
	}
	if !id.IsZero() {
		log.TopicID = id.String()
	}
	data, err := layout.ReadIfPresent(fsys, filepath.Join(path, layout.EpochFile), layout.MaxSmallFile)
	if err != nil {
		return log, err
	}
	// A broker rebuilds a corrupt checkpoint, and raises the epoch in ZooKeeper if its log has a later one.
	var epochs leaderepoch.Cache
	if epochs.Parse(data) == nil {
		log.LeaderEpoch = epochs.Latest()
	}
	return log, nil
}

// Encode returns the inventory as JSON.
func (in Inventory) Encode() []byte {
	data, _ := json.MarshalIndent(in, "", "  ") // it has only strings, numbers and lists
	return append(data, '\n')
}

// DecodeInventory undoes Encode.
func DecodeInventory(data []byte) (Inventory, error) {
	var in Inventory
	if err := json.Unmarshal(data, &in); err != nil {
		return in, fmt.Errorf("not the output of rebuild-metadata --inventory: %w", err)
	}
	if in.Version != inventoryVersion || in.Node < 0 || in.ProducerID > maxProducerID {
		return in, errors.New("not the output of this release's rebuild-metadata --inventory")
	}
	for _, log := range in.Logs {
		_, badID := wire.ParseUUID(log.TopicID)
		badName := !layout.ValidDirName(wire.TopicPartition{Topic: log.Topic, Partition: log.Partition})
		if badName || log.Partition < 0 || log.TopicID != "" && badID != nil {
			return in, fmt.Errorf("the entry of topic %q, partition %d is invalid", log.Topic, log.Partition)
		}
	}
	return in, nil
}
