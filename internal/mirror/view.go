package mirror

import (
	"context"
	"log/slog"
	"sync"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
)

// view is what a broker knows of all links, and its access to the cluster. Its Manager and its Agent share one.
type view struct {
	log   *slog.Logger
	store store

	// Service.Attach sets these, before any command or goroutine runs.
	o   Options
	ctx context.Context // ends the goroutines

	mu struct {
		sync.Mutex
		points map[string]*plan.RecoveryPoint // by Link.ID
	}
}

// Load reads the state as of the session's last barrier, or later.
func (v *view) Load(ctx context.Context) error { return v.store.load(ctx) }

// Refresh applies every change that preceded the call.
func (v *view) Refresh(ctx context.Context) error {
	if err := v.store.zk.Barrier(ctx); err != nil {
		return err
	}
	return v.Load(ctx)
}

func (v *view) state() *state.Tree { return v.store.current.Load() }

// Copied reports whether a topic is being filled. If it once was, finishedAt has the end offsets
// of its partitions when it became writable.
func (v *view) Copied(topic string) (filling bool, finishedAt []int64) {
	t, mirrored := v.state().Topics[topic]
	if local := v.o.Broker.Metadata.Topic(topic); !mirrored || (local != nil && state.TopicID(local.ID) != t.ID) {
		return false, nil
	}
	return t.State != Finished, t.Ends
}

// CopiedBy returns what is stored about a topic that a link of the given kind is filling or has filled, while
// that link exists. It does not check that the present topic of that name has the stored id.
func (v *view) CopiedBy(kind, topic string) (t state.TopicNode, found bool) {
	current := v.state()
	t, found = current.Topics[topic]
	link := current.Links[t.Link]
	return t, found && link.ID == t.LinkID && link.Kind == kind
}

// HasLink reports whether there is a link of a name, and whether it has finished.
func (v *view) HasLink(name string) (exists, finished bool) {
	link, exists := v.state().Links[name]
	return exists, link.Finished
}

// partitionCount returns a topic's number of partitions in the metadata cache. It returns 0 if the cache
// lacks the topic, or has one with another id than t.
func (v *view) partitionCount(name string, t state.TopicNode) int32 {
	if local := v.o.Broker.Metadata.Topic(name); local != nil && state.TopicID(local.ID) == t.ID {
		return int32(len(local.Partitions))
	}
	return 0
}
