package creation

import (
	"context"
	"slices"
	"time"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/znode"
)

// Most deletions end within milliseconds. One that waits for a broker is polled less often.
const (
	minDeletionBackoff = 2 * time.Millisecond
	maxDeletionBackoff = 250 * time.Millisecond
)

// AwaitDeletions waits until no topic that has one of the names, or collides with it, is being
// deleted. If waiting ends first, it returns the names that still wait. Only ctx ends a read,
// so that the result also holds after a very short wait.
//
// A deleted topic leaves the metadata at once, but keeps its znodes until its replicas are gone.
func (cr *Creator) AwaitDeletions(ctx, waiting context.Context, names []string) (pending []string) {
	for backoff := minDeletionBackoff; len(names) > 0; backoff = min(2*backoff, maxDeletionBackoff) {
		queued, err := cr.o.ZooKeeper.Children(ctx, znode.DeleteTopics)
		if err != nil {
			break // Plan reports a failure of ZooKeeper
		}
		deleting := make(map[string]bool, len(queued))
		for _, name := range queued {
			deleting[topicname.CollisionKey(name)] = true
		}
		pending = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return !deleting[topicname.CollisionKey(name)]
		})
		if len(pending) == 0 || !pacing.Sleep(waiting, backoff) {
			break
		}
	}
	return pending
}

// checkNotDeleting covers the last step of a deletion. The controller removes the topic's znode
// before its config and the request, which would then apply to a new topic of that name.
func (cr *Creator) checkNotDeleting(ctx context.Context, name string) error {
	if !cr.o.Config.Load().EmbeddedKeeper() {
		return nil
	}
	_, deleting, err := cr.o.ZooKeeper.Exists(ctx, znode.DeleteTopicPath(name))
	if deleting {
		return AlreadyExists(name)
	}
	return err
}
