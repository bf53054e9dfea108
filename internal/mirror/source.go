package mirror

import (
	"context"
	"errors"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// An Opener returns the source of a link without contacting it. secrets is
// Request.Secrets. Every broker that works for the link opens its own.
type Opener func(link Link, secrets map[string]string) (Source, error)

// Source is where a link copies from. It names topics as the destination does, and is safe
// for concurrent use. Calls that fail are retried, and their errors are shown to operators.
type Source interface {
	// Topics returns the source's cluster id and those of the named topics that exist, or
	// all topics if names is nil.
	Topics(ctx context.Context, names []string) (cluster string, topics map[string]SourceTopic, err error)
	// Configs returns the overrides that the topics should have here. With an error it may
	// return those of some topics.
	Configs(ctx context.Context, topics []string) (map[string]SourceConfigs, error)
	// Ends returns the offset after the last batch of each partition. With an error it may return some.
	Ends(ctx context.Context, partitions []wire.TopicPartition) (map[wire.TopicPartition]int64, error)
	// Groups returns the committed offsets. With an error it may return those of some groups.
	Groups(ctx context.Context) ([]Group, error)
	// NewReader returns a reader for the partitions whose Location has this Node.
	NewReader(node int32) Reader
	Close()
}

// Reader reads batches. One goroutine uses it.
type Reader interface {
	// Read calls deliver at most once for each position, with its index. It reads about
	// maxBytes in all, but at least one batch. If there are no records, it waits up to wait.
	Read(ctx context.Context, from []Position, maxBytes int, wait time.Duration, deliver func(int, Chunk)) error
	Close()
}

// ErrReconnected is from a Reader whose connection was replaced, as when a SASL session is renewed. The
// link compares its logs again, since the source may have restarted, but reports no problem.
var ErrReconnected = errors.New("the connection was replaced")

// ErrNotServed begins the error of a request to a Cluster that lacks its API, as a hosted service may.
var ErrNotServed = errors.New("the source does not serve")

// Position is the next offset to read from a partition.
type Position struct {
	wire.TopicPartition
	TopicID wire.UUID // the source's
	Epoch   int32     // of the Location
	Offset  int64
}

// Chunk is what a Reader found at a Position.
type Chunk struct {
	// Batches begins with the first batch that ends at or after the offset, and includes
	// markers and aborted batches. It may have gaps and end in a partial batch. It is empty
	// if the offset is outside of [Start, End). The receiver modifies it and does not keep it.
	Batches    []byte
	Start, End int64
	// Unstable is how far the last stable offset is below End, or 0 if that is unknown.
	Unstable int64
	// Uncommitted is set if the offset is beyond End, and the source's log reaches it nevertheless.
	Uncommitted bool
	Err         error
}

// Cluster is a Source that is a running cluster.
type Cluster interface {
	Source
	// Request sends a request to any of its brokers.
	Request(context.Context, kmsg.Request) (kmsg.Response, error)
	// RequestController sends one to its active controller, and may repeat it.
	RequestController(context.Context, kmsg.Request) (kmsg.Response, error)
	// Starts is Ends for the log start offsets.
	Starts(ctx context.Context, partitions []wire.TopicPartition) (map[wire.TopicPartition]int64, error)
	// GroupConfigs returns the overrides of all groups that have some, and the source's defaults that would give a
	// share group other records than ours. known is the result of Groups.
	GroupConfigs(ctx context.Context, known []Group) (map[string]map[string]string, error)
	// Consumers returns, for each topic that is assigned to members of groups, one such group.
	Consumers(context.Context) (map[string]string, error)
}
