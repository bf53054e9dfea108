package cut

import (
	"context"
	"sync"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/reconcile"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/command"
	"barnabas/internal/replica"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	stepCommand    = "cut.step"
	offsetsCommand = "cut.offsets"
)

var (
	_ = command.Define[stepRequest](command.Spec{
		Name: stepCommand, Access: command.ClusterAction, Changes: true,
		Summary: "Does a broker's part in one step of a consistent cut.",
	})
	_ = command.Define[offsetsRequest](command.Spec{
		Name: offsetsCommand, Access: command.ClusterAction,
		Summary: "Returns the committed offsets of one coordinator's partition as of a consistent cut.",
	})
)

// Options are the arguments of [New]. All are required.
type Options struct {
	ZooKeeper    *zookeeper.Client
	Metadata     *metadata.Cache
	Replicas     *replica.Manager
	Transactions *coordinator.Runtime[*txn.Machine]
	Reconciler   *reconcile.Reconciler
	// Brokers returns those that take part in a cut. If it omits a leader, the cut fails (invariant 4).
	Brokers func() []int32
	// Send sends a request to a broker, which may be this one.
	Send func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error)
}

// Service takes cuts on the controller, and takes part in them on every broker.
type Service struct {
	o    Options
	turn semaphore.Semaphore // is full while a cut is being taken
	mu   struct {
		sync.Mutex
		latest  *participant            // nil unless a cut is being taken or copied
		unheld  *participant            // the same for TakeUnheld
		replays map[int32]*offsetReplay // by partition of __consumer_offsets; a request takes its own out

		// collected has the offsets of the last cut that this broker took. The next takes them out.
		collected   map[int32]*groupOffsets
		collectedAt time.Time
	}
}

// New returns a Service, which costs nothing until a cut is taken.
func New(o Options) *Service {
	s := &Service{o: o, turn: semaphore.New(1)}
	s.mu.replays = map[int32]*offsetReplay{}
	return s
}

// AddCommands adds the handlers of the commands between brokers.
func (s *Service) AddCommands(handlers command.Handlers) {
	command.Handle(handlers, stepCommand, s.serveStep)
	command.Handle(handlers, offsetsCommand, s.serveOffsets)
}

// Close lifts this broker's holds.
func (s *Service) Close() { s.replace(nil) }

func (s *Service) call(ctx context.Context, broker int32, name string, in, out any) error {
	send := func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) { return s.o.Send(ctx, broker, r) }
	return command.Call(ctx, send, name, in, out)
}
