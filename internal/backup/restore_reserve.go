package backup

import (
	"context"
	"path"
	"time"

	"barnabas/internal/mirror"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// startPatience ends the reservations of a restore that failed before it created its link, and was not repeated.
const startPatience = 5 * time.Minute

// Reservations keep clients from creating the topics of a restore. A restore brings back users and ACLs before
// it creates its topics, so clients can connect in between.
//
// They are read without a barrier: a restore writes them before the ACLs and users, so a broker that
// has let such a client in sees them too.
type Reservations struct {
	ZooKeeper *zookeeper.Client
	Mirrors   *mirror.Service
}

// MayReserve reports whether a restore may have reserved any topic name. It returns true if ZooKeeper cannot be
// read.
func (r Reservations) MayReserve(ctx context.Context) bool {
	_, planned, err := r.ZooKeeper.Exists(ctx, znode.PausedTopics)
	return planned || err != nil
}

// Reserved reports whether a topic's name is reserved for a restore in progress. It stays reserved after the restore
// has created the topic.
func (r Reservations) Reserved(ctx context.Context, topic string) (bool, error) {
	if topicname.IsInternal(topic) {
		return false, nil
	}
	_, planned, err := r.ZooKeeper.Exists(ctx, path.Join(znode.PausedTopics, topic))
	if err != nil || !planned {
		return false, err
	}
	for _, q := range []RestoreRequest{{}, {Topic: topic}} {
		if running, err := r.inProgress(ctx, q.link()); running || err != nil {
			return running, err
		}
	}
	return false, nil
}

// inProgress reports whether a stored restore has an unfinished link. Without a link, an unfinished plan counts for
// startPatience after it was written, since start stores the plan first.
func (r Reservations) inProgress(ctx context.Context, link mirror.Request) (bool, error) {
	data, stat, err := r.ZooKeeper.Get(ctx, restorePath(link))
	if zookeeper.IsNodeError(err) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	if err := r.Mirrors.Load(ctx); err != nil {
		return false, err
	}
	if exists, finished := r.Mirrors.HasLink(link.Link.Name); exists {
		return !finished, nil
	}
	plan, err := znode.DecodeRestore(data)
	starting := plan.FinishedBy == "" && time.Since(time.UnixMilli(stat.Mtime)) < startPatience
	return starting, err
}
