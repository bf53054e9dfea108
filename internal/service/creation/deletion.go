package creation

import (
	"context"
	"slices"
	"time"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service"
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
			caseCollides := cr.o.IgnoresCase && checkCase(name, queued) != nil
			return !deleting[topicname.CollisionKey(name)] && !caseCollides
		})
		if len(pending) == 0 || !pacing.Sleep(waiting, backoff) {
			break
		}
	}
	return pending
}

// checkNotDeleting rejects the name of a topic that is being deleted. The message is Kafka's, and
// commands recognize it.
func (cr *Creator) checkNotDeleting(ctx context.Context, name string) error {
	_, deleting, err := cr.o.ZooKeeper.Exists(ctx, znode.DeleteTopicPath(name))
	if deleting {
		return service.Reject(wire.TopicAlreadyExists, "Topic '"+name+"' is marked for deletion.")
	}
	return err
}
