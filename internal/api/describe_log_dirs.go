package api

import (
	"cmp"
	"slices"

	"barnabas/internal/cluster/mover"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 35, Name: "DescribeLogDirs", Min: 0, Max: 5, MaxFrame: 16 << 20, Expansion: 24,
	Versions: []string{
		"log directories and the size of each partition (KIP-113)",
		"throttling starts after the response (KIP-219)",
		"flexible encoding",
		"top-level error code",
		"total and usable bytes (KIP-827)",
		"whether a directory is cordoned (KIP-1066)",
	},
	Access: onCluster(acl.Describe, denyDescribeLogDirs),
	Handle: handleDescribeLogDirs,
})

func handleDescribeLogDirs(b *Broker, q *Request) {
	in := new(kmsg.DescribeLogDirsRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}
	wanted := map[wire.TopicPartition]bool{}
	for _, t := range in.Topics {
		for _, p := range t.Partitions {
			wanted[wire.TopicPartition{Topic: t.Topic, Partition: p}] = true
		}
	}

	forBalancer := wire.HasTag(&in.UnknownTags, mover.CleanupTag)
	byDir := map[string][]described{}
	for _, l := range b.Storage.Logs() {
		if in.Topics == nil || wanted[l.Partition()] {
			stats, usable := l.Stats() // unlike Size, it loads no idle log
			if !usable {
				stats.Size = l.Size()
			}
			// The lag is how far it is behind the high watermark.
			d := described{TopicPartition: l.Partition(), size: stats.Size, lag: max(0, l.HighWatermark()-l.EndOffset())}
			if forBalancer {
				d.transient = l.TransientBytes(stats)
			}
			byDir[l.Dir()] = append(byDir[l.Dir()], d)
		}
	}
	for _, f := range b.Storage.Futures() {
		if in.Topics == nil || wanted[f.Partition] {
			byDir[f.Dir] = append(byDir[f.Dir], described{TopicPartition: f.Partition, size: f.Size, lag: f.Lag, future: true})
		}
	}

	r := kmsg.NewPtrDescribeLogDirsResponse()
	for _, info := range b.Storage.Dirs() {
		dir := kmsg.NewDescribeLogDirsResponseDir()
		dir.Dir, dir.IsCordoned = info.Path, b.Storage.Cordoned(info.Path)
		if info.Err != nil {
			dir.ErrorCode = int16(wire.KafkaStorageError)
		} else {
			dir.Topics = describedTopics(byDir[info.Path])
			// This precedes the free space, so that a removal in between cannot make the disk look fuller.
			if forBalancer {
				mover.SetCleanupBytes(&dir.UnknownTags, b.Storage.DeletingBytes(info.Path))
			}
			if usable, total, err := vfs.OS.Free(info.Path); err == nil {
				dir.TotalBytes, dir.UsableBytes = total, usable
			}
			if wire.HasTag(&in.UnknownTags, wire.ReservedTag) {
				wire.SetReserved(&dir.UnknownTags, vfs.Reserved(info.Path))
			}
			if wire.HasTag(&in.UnknownTags, wire.FileSystemTag) {
				dir.UnknownTags.Set(wire.FileSystemTag, []byte(vfs.FileSystemID(info.Path)))
			}
		}
		if wire.HasTag(&in.UnknownTags, wire.IntegrityTag) {
			dir.UnknownTags.Set(wire.IntegrityTag, b.Explainer.Integrity(info.Path).Encode())
		}
		r.Dirs = append(r.Dirs, dir)
	}
	q.Reply(r)
}

// described is a log in a log directory, or the future log of a move to it.
type described struct {
	wire.TopicPartition
	size, lag int64
	transient int64
	future    bool
}

func describedTopics(logs []described) []kmsg.DescribeLogDirsResponseDirTopic {
	slices.SortFunc(logs, func(x, y described) int {
		return cmp.Or(cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
	})
	var topics []kmsg.DescribeLogDirsResponseDirTopic
	for _, l := range logs {
		if n := len(topics); n == 0 || topics[n-1].Topic != l.Topic {
			topics = append(topics, kmsg.DescribeLogDirsResponseDirTopic{Topic: l.Topic})
		}
		t := &topics[len(topics)-1]
		p := kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: l.Partition, Size: l.size, OffsetLag: l.lag, IsFuture: l.future}
		mover.SetCleanupBytes(&p.UnknownTags, l.transient)
		t.Partitions = append(t.Partitions, p)
	}
	return topics
}
