package kraft

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"strconv"

	"barnabas/internal/java/properties"
	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/leaderepoch"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/sys/vfs"
)

const (
	// undoFile holds a directory's original, as a line of JSON and a checksum.
	undoFile    = ".barnabas_kraft_undo"
	maxUndoFile = 1 << 30
	tailBytes   = 4096
)

// original is a directory as Kafka left it.
type original struct {
	Dirs          int    // how many the node has
	Meta          []byte // meta.properties
	CleanShutdown []byte // the marker; nil if there was none
	Logs          map[string]originalLog
}

type originalLog struct {
	End     logEnd
	Epoch   int32 // the latest in leader-epoch-checkpoint
	TopicID string
}

// logEnd identifies the end of a log. It is zero for an empty one.
type logEnd struct {
	Base, Size int64  // of the last segment that is not empty
	Tail       uint32 // the CRC of its last bytes
}

// describeDir reads a directory as it is now.
func (n *node) describeDir(dir string) (o *original, err error) {
	o = &original{Dirs: len(n.dirs), Logs: map[string]originalLog{}}
	if o.Meta, err = vfs.ReadFile(n.FS, filepath.Join(dir, layout.MetaFile), layout.MaxSmallFile); err != nil {
		return nil, fmt.Errorf("%w; log.dirs must list only the directories that Kafka has used", err)
	}
	marker, err := vfs.ReadFile(n.FS, filepath.Join(dir, layout.CleanFile), layout.MaxSmallFile)
	if err == nil {
		o.CleanShutdown = append([]byte{}, marker...) // empty before Kafka 3.7
	} else if ignoreMissing(err) != nil {
		return nil, err
	}
	entries, err := n.FS.ReadDir(dir)
	for _, e := range entries {
		if _, ok := layout.ParsePartitionDir(e.Name()); !ok || e.Type().IsRegular() {
			continue
		}
		// In a dry run, Kafka may be deleting files.
		if o.Logs[e.Name()], err = n.describeLog(filepath.Join(dir, e.Name())); ignoreMissing(err) != nil {
			return nil, err
		}
	}
	return o, ignoreMissing(err)
}

func (n *node) describeLog(dir string) (l originalLog, err error) {
	epochs, err := layout.ReadIfPresent(n.FS, filepath.Join(dir, layout.EpochFile), layout.MaxSmallFile)
	if err != nil {
		return l, err
	}
	var cache leaderepoch.Cache
	_ = cache.Parse(epochs) // with a low epoch or no id, Undo only accepts less
	id, _ := metafile.ReadTopicID(n.FS, dir)
	l.Epoch, l.TopicID = cache.Latest(), id.String()
	segments, err := listSegments(n.FS, dir)
	if len(segments) == 0 {
		return l, err
	}
	last := segments[len(segments)-1]
	tail, err := last.readRange(n.FS, max(0, last.size-tailBytes))
	l.End = logEnd{last.base, last.size, crc32.ChecksumIEEE(tail)}
	return l, err
}

// isKafkas reports whether KRaft has issued a leader epoch of this log. The log may have lagged
// behind the imported metadata or, if most voters were lost, been ahead of it.
func (l originalLog) isKafkas(epoch int32) bool { return epoch < l.Epoch+epochGap/2 }

// endsWithKafkasBatch reports whether the log, which now ends at end, has no record of Barnabas.
func (l originalLog) endsWithKafkasBatch(fsys vfs.FS, dir string, end logEnd) bool {
	if end.Size == 0 {
		return exists(fsys, dir, layout.OffsetName(l.End.Base, layout.LogSuffix))
	}
	var last int32
	err := eachBatch(fsys, filepath.Join(dir, layout.OffsetName(end.Base, layout.LogSuffix)), func(b record.Batch) error {
		last = b.LeaderEpoch()
		return nil
	})
	return err == nil && l.isKafkas(last)
}

func (o *original) encode() []byte {
	data, _ := json.Marshal(o) // cannot fail for this type
	return vfs.AppendChecksum(append(data, '\n'))
}

func (n *node) readUndoFile(dir string) (*original, error) {
	path, o := filepath.Join(dir, undoFile), &original{}
	data, err := vfs.ReadFile(n.FS, path, maxUndoFile)
	if err != nil {
		return nil, fmt.Errorf("%w; log.dirs must be as it was at the import", err)
	}
	if data, err = vfs.VerifyChecksum(data); err == nil {
		err = json.Unmarshal(data, o)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if o.Dirs != len(n.dirs) {
		return nil, fmt.Errorf("the node was imported with %d directories, but is configured with %d", o.Dirs, len(n.dirs))
	}
	return o, nil
}

// originals returns one for each of n.dirs, and their cluster id.
func (n *node) originals() (list []*original, clusterID string, err error) {
	read := n.readUndoFile
	if n.stage == notImported {
		read = n.describeDir
	}
	for _, dir := range n.dirs {
		o, err := read(dir)
		if err != nil {
			return nil, "", err
		}
		// A broker that has migrated from ZooKeeper may still have version 0.
		meta, err := properties.Read(bytes.NewReader(o.Meta))
		path, id := filepath.Join(dir, layout.MetaFile), cmp.Or(meta["node.id"], meta["broker.id"])
		switch clusterID = cmp.Or(clusterID, meta["cluster.id"]); {
		case err != nil, meta["cluster.id"] == "", meta["version"] != "0" && meta["version"] != "1":
			return nil, "", fmt.Errorf("%s is corrupt or has an unknown version", path)
		case id != strconv.Itoa(int(n.Config.ID())):
			return nil, "", fmt.Errorf("%s belongs to node %s, but node.id is %d", path, id, n.Config.ID())
		case meta["cluster.id"] != clusterID:
			return nil, "", fmt.Errorf("%s belongs to cluster %s, but %s to %s", dir, meta["cluster.id"], n.dirs[0], clusterID)
		}
		list = append(list, o)
	}
	return list, clusterID, nil
}
