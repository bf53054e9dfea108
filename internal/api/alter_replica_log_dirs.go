package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/cluster/mover"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/security/acl"
	"barnabas/internal/storage"
	"barnabas/internal/storage/layout"
)

var _ = register(API{
	Key: 34, Name: "AlterReplicaLogDirs", Min: 0, Max: 2, MaxFrame: 16 << 20, Expansion: 16,
	Versions: []string{
		"moves replicas between a broker's log directories (KIP-113)",
		"throttling starts after the response (KIP-219)",
		"flexible encoding",
	},
	Access: onCluster(acl.Alter, denyAlterReplicaLogDirs),
	Audit:  audited(auditAlterReplicaLogDirs),
	Handle: handleAlterReplicaLogDirs,
})

// handleAlterReplicaLogDirs starts the moves and responds at once; DescribeLogDirs
// reports their progress (ReplicaManager.alterReplicaLogDirs). The response is grouped
// by topic, in order of first appearance in the request.
func handleAlterReplicaLogDirs(b *Broker, q *Request) {
	in := new(kmsg.AlterReplicaLogDirsRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}
	r := kmsg.NewPtrAlterReplicaLogDirsResponse()
	rebuild := wire.HasTag(&in.UnknownTags, mover.RebuildTag)
	at := map[string]int{}
	for _, d := range in.Dirs {
		for _, t := range d.Topics {
			i, ok := at[t.Topic]
			if !ok {
				i = len(r.Topics)
				at[t.Topic] = i
				r.Topics = append(r.Topics, kmsg.AlterReplicaLogDirsResponseTopic{Topic: t.Topic})
			}
			for _, p := range t.Partitions {
				code := b.moveReplica(wire.TopicPartition{Topic: t.Topic, Partition: p}, d.Dir, rebuild)
				r.Topics[i].Partitions = append(r.Topics[i].Partitions, kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: p, ErrorCode: int16(code)})
			}
		}
	}
	q.Reply(r)
}

// moveReplica moves one replica. For a replica that this broker does not have yet, it
// records the preferred directory, which kafka-reassign-partitions sends ahead of the
// reassignment. With rebuild, an offline replica starts again in dir.
func (b *Broker) moveReplica(tp wire.TopicPartition, dir string, rebuild bool) wire.Code {
	if len(tp.String()) > layout.MaxMovable {
		return wire.InvalidTopicException
	}
	p := b.Replicas.Partition(tp)
	if b.Storage.Cordoned(dir) && (p == nil || p.Log() == nil || p.Log().Dir() != dir) {
		return wire.InvalidReplicaAssignment
	}

	if rebuild && p != nil && p.View().Role == replica.Offline {
		return b.Replicas.Rebuild(p, dir)
	}

	if p == nil || p.Log() == nil {
		if err := b.Storage.Prefer(tp, dir); err != nil {
			return storage.Code(err)
		}
		if p != nil {
			return wire.KafkaStorageError
		}
		if code := b.Partitions.Missing([]byte(tp.Topic), tp.Partition); code != wire.NotLeaderOrFollower {
			return code
		}
		return wire.ReplicaNotAvailable // kept for compatibility, as in Kafka
	}

	if p.View().Role == replica.Offline {
		return wire.KafkaStorageError
	}
	if err := b.Storage.Move(tp, dir); err != nil {
		b.Log.Warn("failed to move replica to another log directory", "partition", tp.String(), "dir", dir, "err", err)
		return storage.Code(err)
	}
	return wire.None
}
