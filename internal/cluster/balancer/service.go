package balancer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/config"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/wakeup"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// The properties of the balancer.
const (
	autoKey      = "balance.auto.enable"
	graceKey     = "balance.auto.grace.ms"
	diskLimitKey = "balance.disk.limit.percent"
	throttleKey  = "balance.throttle.bytes.per.second"
	// An operator who has set this interval keeps it.
	leaderCheckKey = "leader.imbalance.check.interval.seconds"
)

// Options are the arguments of [New].
type Options struct {
	BrokerID   int32
	Config     *config.Dynamic
	Metadata   *metadata.Cache
	Controller *controller.Controller
	ZooKeeper  *zookeeper.Client
	// Address and Dialer reach the inter-broker listener of a broker, this one included.
	Address func(broker int32) (string, bool)
	Dialer  func() peer.Dialer
	Peers   peer.Cluster
	// AllBarnabas reports whether every live broker has identified itself as Barnabas.
	AllBarnabas func() bool
	// Capacity reports whether all of this broker's log directories are cordoned, and
	// whether those that are not are all above the disk limit.
	Capacity func() (cordoned, full bool)
	Logger   *slog.Logger
}

// Service is a broker's balancer. It is safe for concurrent use.
type Service struct {
	o       Options
	backend *backend
	wake    wakeup.Signal // the intent or the configuration changed
	report  atomic.Pointer[report]

	cancellations atomic.Int32 // of all moves, in this term
}

// report is the outcome of the last step.
type report struct {
	progress mover.Progress
	paused   string
	finished int // moves in this term
}

// New returns a Service that does nothing until Run.
func New(o Options) *Service {
	s := &Service{o: o, wake: wakeup.NewSignal()}
	s.backend = &backend{o: &s.o, store: dynconfig.NewStore(o.ZooKeeper)}
	s.backend.mu.conns = map[int32]*peer.Conn{}
	s.report.Store(&report{})
	return s
}

// stored is the content of the intent's znode. The automatic mode stores an empty intent.
type stored struct {
	mover.Intent
	exists  bool
	version int32
}

func encode(in mover.Intent) []byte {
	data, _ := json.Marshal(in) // cannot fail for these types
	return data
}

func (s *Service) load(ctx context.Context) (stored, error) {
	data, stat, err := s.backend.store.Get(ctx, znode.BalanceIntent)
	if errors.Is(err, jute.ErrNoNode) {
		return stored{}, nil
	}
	in := stored{exists: true, version: stat.Version}
	if err == nil && json.Unmarshal(data, &in.Intent) != nil {
		s.o.Logger.Warn("ignoring malformed znode", "path", znode.BalanceIntent)
		in.Intent = mover.Intent{}
	}
	return in, err
}

func (s *Service) save(ctx context.Context, in stored) (err error) {
	data := encode(in.Intent)
	if in.exists {
		_, err = s.backend.store.Set(ctx, znode.BalanceIntent, data, in.version)
		return err
	}
	return s.backend.store.CreateRecursive(ctx, znode.BalanceIntent, data)
}

func conflict(err error) bool {
	return errors.Is(err, jute.ErrBadVersion) || errors.Is(err, jute.ErrNodeExists) || errors.Is(err, jute.ErrNoNode)
}

// Status describes the balancer. Active controller only.
func (s *Service) Status(ctx context.Context) (mover.Status, error) {
	if !s.o.Controller.IsActive() {
		return mover.Status{}, wire.NotController
	}

	// The report is read second, so that it has the moves of every entry that is gone.
	in, err := s.load(ctx)
	c, r := s.o.Config.Load(), s.report.Load()
	status := mover.Status{
		Auto: c.Bool(autoKey), Paused: r.paused, Progress: r.progress, DiskLimit: c.Int(diskLimitKey),
		Totals: mover.Totals{Moves: r.finished, Cancellations: int(s.cancellations.Load())},
	}
	if !in.IsZero() {
		status.Intent = &in.Intent
	}
	return status, err
}

// Waiting returns what keeps the moves of the last step from advancing. It does no I/O.
func (s *Service) Waiting() []string { return s.report.Load().progress.Waiting }

// identifyTime is how long a broker that has just registered may take to identify itself.
const identifyTime = 3 * time.Second

func (s *Service) mixed(ctx context.Context) bool {
	for deadline := time.Now().Add(identifyTime); !s.o.AllBarnabas(); {
		if time.Now().After(deadline) || !pacing.Sleep(ctx, 50*time.Millisecond) {
			return true
		}
	}
	return false
}

// Submit adds to the stored intent, or cancels all or part of it, and cordons the brokers to remove.
// Active controller only. A goal that cannot be reached is INVALID_REPLICA_ASSIGNMENT.
func (s *Service) Submit(ctx context.Context, request mover.Intent) (mover.Status, error) {
	if !s.o.Controller.IsActive() {
		return mover.Status{}, wire.NotController
	}
	for {
		in, err := s.load(ctx)
		if err != nil {
			return mover.Status{}, err
		}
		if !in.exists && s.mixed(ctx) {
			return mover.Status{Mixed: true}, nil
		}

		var brokers []int32
		in.Intent, brokers = in.With(request)
		if !request.Cancel {
			if in.Goal, err = s.admit(ctx, in.Intent, request.Goal); err != nil {
				return mover.Status{}, err
			}
		}

		if err := s.checkIntentFits(ctx, in.Intent); err != nil { // before the cordon (invariant 3)
			return mover.Status{}, err
		}

		if err := s.cordon(ctx, brokers, !request.Cancel); err != nil {
			return mover.Status{}, err
		}
		if err = s.save(ctx, in); conflict(err) {
			continue
		}
		s.wake.Wake()
		if err != nil {
			return mover.Status{}, err
		}

		if request.CancelsAll() {
			s.cancellations.Add(1)
		}
		s.o.Logger.Info("balancing requested", "rebalance", request.Goal.Balance, "remove", brokers,
			"replication_factors", request.Goal.Factors, "cancel", request.Cancel)
		return s.Status(ctx)
	}
}

// admit checks that the goal of an intent can be reached, and returns it with the ids of its topics.
// Commands send none.
func (s *Service) admit(ctx context.Context, in mover.Intent, requested balance.Goal) (balance.Goal, error) {
	if in.Throttle < 0 || slices.ContainsFunc(in.Goal.Remove, func(id int32) bool { return id < 0 }) {
		return balance.Goal{}, &controller.Error{Code: wire.InvalidRequest, Message: "Throttles and broker ids must not be negative."}
	}
	c, err := mover.Snapshot(ctx, s.backend)
	if err != nil {
		return balance.Goal{}, err
	}

	// Only the required moves can make a goal impossible.
	goal := in.Goal
	goal.Balance = false
	goal.DiskLimit = cmp.Or(goal.DiskLimit, s.o.Config.Load().Int(diskLimitKey))
	plan := balance.NewPlan(c, goal)
	goal.Balance = requested.Balance
	if err := balance.Check(c, goal, &plan); err != nil {
		return balance.Goal{}, &controller.Error{Code: wire.InvalidReplicaAssignment, Message: err.Error()}
	}
	if err := s.checkTopicsFit(ctx, &plan, c, requested.Factors); err != nil {
		return balance.Goal{}, err
	}
	return in.Goal.WithTopicIDs(c), nil
}

// cordon sets or removes the cordon of whole brokers.
func (s *Service) cordon(ctx context.Context, brokers []int32, on bool) error {
	for _, id := range brokers {
		if err := mover.Cordon(ctx, s.backend, id, on); err != nil {
			return fmt.Errorf("changing the cordon of broker %d: %w", id, err)
		}
	}
	return nil
}
