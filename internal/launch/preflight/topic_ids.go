package preflight

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/znode"
)

const topicIDRunbook = "docs/recover/topic-id.md"

// checkTopicID blocks on a topic whose znode has lost its id, or has another than this broker's logs.
// Tools from before Kafka 2.8 drop the id when they add a partition (KAFKA-14190). The topic works
// until the next controller generates a new id, which every replica rejects.
func (in *inspection) checkTopicID(ctx context.Context, name string, topic znode.Topic) error {
	if in.Config.IBP() < config.V2_8IV0 {
		return nil
	}

	stored, err := in.dropDeletedIDs(ctx, in.storedTopicIDs(name, topic), topic.ID)
	if err != nil {
		return err
	}

	var cause string
	switch {
	case topic.ID.IsZero():
		cause = "its znode has no topic_id, as after a change by a tool from before Kafka 2.8. " +
			"The next controller would generate another id, and the topic would become unreadable"
	case slices.ContainsFunc(stored, func(id wire.UUID) bool { return id != topic.ID }):
		cause = fmt.Sprintf("its znode has the topic_id %s, but this broker's logs have %v, so a restarted broker would not serve them", topic.ID, stored)
	default:
		return nil
	}
	remedy := "See " + topicIDRunbook
	if len(stored) == 1 && !in.Config.EmbeddedKeeper() {
		command, err := in.restoreIDCommand(ctx, name, stored[0])
		if err != nil {
			return err
		}
		remedy += fmt.Sprintf(". If the logs of all its replicas have the id %s, restore it with: %s", stored[0], command)
	}
	in.Cluster.Blockers.addf("topic "+name, "%s. %s", cause, remedy)
	return nil
}

// storedTopicIDs returns the distinct ids in the logs of this broker's replicas of a topic.
func (in *inspection) storedTopicIDs(name string, topic znode.Topic) (ids []wire.UUID) {
	for _, index := range slices.Sorted(maps.Keys(topic.Partitions)) {
		if !slices.Contains(topic.Partitions[index].Replicas, in.Cluster.BrokerID) {
			continue
		}
		for _, dir := range in.Config.LogDirs() {
			// A corrupt file names no id. The broker repairs it.
			id, err := metafile.ReadTopicID(vfs.OS, filepath.Join(dir, fmt.Sprintf("%s-%d", name, index)))
			if err == nil && !id.IsZero() && !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// dropDeletedIDs leaves out the ids of earlier topics whose deletion this broker has missed. Barnabas
// removes those logs when it starts, and restoring such an id would revive the deleted records.
func (in *inspection) dropDeletedIDs(ctx context.Context, ids []wire.UUID, current wire.UUID) (kept []wire.UUID, err error) {
	for _, id := range ids {
		deleted := false
		if id != current {
			record := znode.DeletedReplicasPath(in.Cluster.BrokerID) + "/" + id.String()
			if _, deleted, err = in.zk.Exists(ctx, in.chroot+record); err != nil {
				return nil, fmt.Errorf("reading %s from ZooKeeper: %w", record, err)
			}
		}
		if !deleted {
			kept = append(kept, id)
		}
	}
	return kept, nil
}

// restoreIDCommand names the znode's version, so that the command cannot undo a later reassignment.
func (in *inspection) restoreIDCommand(ctx context.Context, name string, id wire.UUID) (string, error) {
	path := znode.TopicPath(name)
	data, stat, err := in.zk.Get(ctx, in.chroot+path)
	if err != nil {
		return "", fmt.Errorf("reading %s from ZooKeeper: %w", path, err)
	}
	topic, err := znode.DecodeTopic(data)
	if err != nil {
		return "", err
	}
	restored := znode.Topic{ID: id, Partitions: topic.Partitions}
	return fmt.Sprintf("barnabas zookeeper-shell %s set -v %d %s %s",
		problem.Quote(in.Config.ZooKeeper().String()), stat.Version, problem.Quote(path), problem.Quote(string(restored.Encode()))), nil
}
