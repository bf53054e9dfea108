package api

import (
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/cluster/authorizer"
	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/cluster/health"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/coordinator/producers"
	"barnabas/internal/coordinator/reconcile"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/security/quota"
	"barnabas/internal/storage"
	"barnabas/internal/sys/audit"
	"barnabas/internal/sys/logburst"
	"barnabas/internal/tier"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// ErrClosing closes a connection whose request arrived during shutdown.
var ErrClosing = errors.New("broker is shutting down")

// ZooKeeper is the handlers' view of the ZooKeeper client (dynconfig.Store). An error
// is the operation's jute.Error, or the reason for getting no response.
type ZooKeeper interface {
	Connected() bool
	Get(ctx context.Context, path string) ([]byte, jute.Stat, error)
	Exists(ctx context.Context, path string) (jute.Stat, bool, error)
	Children(ctx context.Context, path string) ([]string, error)
	Set(ctx context.Context, path string, data []byte, version int32) (jute.Stat, error)
	// CreateRecursive makes a persistent node, and its parents with null data
	// where they are missing.
	CreateRecursive(ctx context.Context, path string, data []byte) error

	Config(ctx context.Context, e znode.ConfigEntity) (dynconfig.Config, error)
	Configs(ctx context.Context, t znode.EntityType) ([]dynconfig.Entry, error)
	UpdateConfig(ctx context.Context, e znode.ConfigEntity, change func(dynconfig.Config) (map[string]string, error)) error
}

// Controller is the handlers' view of this broker's controller
// (*controller.Controller).
type Controller interface {
	IsActive() bool
	CreateTopics(ctx context.Context, topics []controller.NewTopic) []error
	CreatePartitions(ctx context.Context, topic string, from int, added [][]int32) error
	DeleteTopics(ctx context.Context, topics []string) []error
}

// Broker holds the handlers' dependencies. Package broker sets the exported fields
// before the first connection is served.
type Broker struct {
	ID        int32
	ClusterID string
	Config    *config.Dynamic
	Metadata  *metadata.Cache
	// Replicas are the partitions of this broker.
	Replicas *replica.Manager
	// Storage manages the log directories.
	Storage *storage.Manager
	// Tier, optional, holds the tiered logs. BrokersWithoutTier is required if it is enabled.
	Tier               *tier.Manager
	BrokersWithoutTier func() (without, unknown []int32)
	// AllTierCopies, required with it, reports whether every broker can tier a mirrored topic.
	AllTierCopies func() bool
	// Groups coordinates the consumer groups of the partitions of
	// __consumer_offsets that this broker leads.
	Groups *Groups
	// Transactions coordinates the transactional ids of the partitions of
	// __transaction_state that this broker leads.
	Transactions *Transactions
	// OpenTransactions indexes the ongoing transactions of Transactions.
	OpenTransactions *producers.OpenTransactions
	// Reconciler knows the producer ids that wait after a possible loss. Optional.
	Reconciler *reconcile.Reconciler
	// VerifyTransaction asks a transaction's coordinator on another broker, and returns a
	// code for each partition. It returns ErrNotVerified if that broker does not support
	// verification.
	VerifyTransaction func(ctx context.Context, broker int32, v Verification) ([]wire.Code, error)
	// Shares serves share groups.
	Shares Shares
	// Authorizer holds the ACLs. If it is nil, everything is allowed.
	Authorizer *authorizer.Authorizer
	// Tokens stores delegation tokens. It is nil if they are disabled.
	Tokens *dynconfig.Tokens
	// ApplyRevocations returns once all stored revocations show in the sessions. Tokens need it.
	ApplyRevocations func(context.Context) error
	// Quotas holds the client quotas. If it is nil, nobody is throttled.
	Quotas *quota.Manager
	// Fetches holds the fetch sessions.
	Fetches   *FetchSessions
	ZooKeeper ZooKeeper
	// Controller is this broker's own, active or not.
	Controller Controller
	// Services are the same controller's, for other brokers and administrators.
	Services ControllerServices
	// Balancer moves replicas while this broker is the active controller.
	Balancer Balancer
	// BeforeDeletion, if not nil, is called before topics or their records are deleted. It may block.
	BeforeDeletion func(ctx context.Context, topics []string)
	// Commands are the requests that Kafka's protocol lacks, by name.
	Commands command.Handlers
	// Audit, optional, records administrative changes.
	Audit *audit.Log
	// ReadOnly, optional, reports whether a topic is being mirrored or restored.
	ReadOnly func(topic string) bool
	// Controlled applies the active controller's requests.
	Controlled Controlled
	// Quorum serves the requests about the voters. It is nil without process.roles.
	Quorum Quorum
	// StartedWithTopics is whether ZooKeeper had any topic when this broker started.
	StartedWithTopics bool
	// ProducerIDs assigns producer ids.
	ProducerIDs *producers.IDs
	// RackAware reports whether consumers are sent to a replica in their rack
	// (replica.selector.class).
	RackAware bool
	// AllOurs reports whether every live broker has identified itself as Barnabas. It is
	// briefly false after a broker registers.
	AllOurs func() bool
	// AnyRunsKafka reports whether a live broker is known not to be Barnabas.
	AnyRunsKafka func() bool
	// AnyLacksAPI reports whether another live broker is known not to serve an API.
	AnyLacksAPI func(key int16) bool
	// Problems, optional, returns the findings of the failure detector.
	Problems func() []string
	// Standing, optional, returns whether the broker is cut off from its cluster.
	Standing func() health.Standing
	// Features holds the feature levels that are stored in ZooKeeper. If it is nil,
	// ApiVersions lists no features.
	Features Features
	// AllServeTransactionsV2 reports whether every live broker does.
	AllServeTransactionsV2 func() bool
	// RegistryURL returns the address of this broker's schema registry. It is nil without one.
	RegistryURL func() string
	// Schemas, optional, guards the schema registry's topic.
	Schemas SchemasGuard
	// CheckConfig, optional, rejects per-broker dynamic values that cannot be applied.
	CheckConfig func(next *config.Broker) error
	Limits      Limits // optional
	Log         *slog.Logger
	// LogLevel is the level of Log; nil if it can't change.
	LogLevel *slog.LevelVar
	Now      func() time.Time
	// WallClock, optional, is the clock of retention, which other brokers compare with theirs.
	WallClock func() time.Time

	// mixedSince is when a broker that is not Barnabas was first seen (ms), or 0.
	mixedSince atomic.Int64

	work struct {
		sync.Mutex // guards what follows
		closed     bool
		running    sync.WaitGroup
	}
	lifetime struct {
		once   sync.Once // sets what follows
		ctx    context.Context
		cancel context.CancelFunc
	}
	advertised sync.Map // listener names whose address has been logged
	creating   sync.Map // topics that are being created automatically

	noStoredTopics  atomic.Bool // ZooKeeper had no topic after startup, so none is to be loaded
	waitedForTopics atomic.Bool // the wait for the first topics is over

	creationWarnings logburst.Limiter[wire.Code] // clients retry a failed automatic creation
	recordErrors     logburst.Limiter[string]    // by message; clients retry these too
	loads            brokerLoads
}

// logRecordError logs why records were rejected, which old clients do not learn. The cause
// may be a limit that the operator can raise.
func (b *Broker) logRecordError(q *Request, message string, tp wire.TopicPartition, err error) {
	if suppressed, due := b.recordErrors.Allow(message, time.Now()); due {
		b.Log.Info(message, "partition", tp.String(), "client_id", q.ClientID, "err", err, "suppressed", suppressed)
	}
}

// Go runs f on a new goroutine, which Close waits for. Close cancels ctx. After Close,
// Go returns false and does not run f.
func (b *Broker) Go(f func(ctx context.Context)) bool {
	b.work.Lock()
	defer b.work.Unlock()
	if b.work.closed {
		return false
	}
	ctx := b.untilClose()
	b.work.running.Go(func() { f(ctx) })
	return true
}

// untilClose returns the context that Close cancels. A handler that waits on its
// connection's goroutine must watch it, because shutdown waits for that goroutine.
func (b *Broker) untilClose() context.Context {
	b.lifetime.once.Do(func() { b.lifetime.ctx, b.lifetime.cancel = context.WithCancel(context.Background()) })
	return b.lifetime.ctx
}

// Close ends the handlers' waits, cancels their goroutines and waits for those. Later
// requests close their connections.
func (b *Broker) Close() {
	b.work.Lock()
	b.work.closed = true
	b.work.Unlock()
	b.untilClose()
	b.lifetime.cancel()
	b.work.running.Wait()
}

// zooKeeperTimeout bounds a request's wait for ZooKeeper. It matches the clients'
// default.api.timeout.ms, after which they have given up.
const zooKeeperTimeout = 60 * time.Second

// background runs the rest of a request on a new goroutine, with a context that is
// canceled by Close or after zooKeeperTimeout. f must end the request. The background
// requests of one connection run in order, so that DescribeConfigs sees the preceding
// AlterConfigs.
func (b *Broker) background(q *Request, f func(ctx context.Context)) {
	before, done := q.Conn.background, make(chan struct{})
	q.Conn.background = done
	ok := b.Go(func(ctx context.Context) {
		defer close(done)
		if before != nil {
			<-before
		}
		ctx, cancel := context.WithTimeout(ctx, zooKeeperTimeout)
		defer cancel()
		defer b.recoverPanic(q)
		f(ctx)
	})
	if !ok {
		close(done)
		q.Fail(ErrClosing)
	}
}

// backgroundWait is background for a request that ends with a wait. waiting is also
// canceled when the client is gone. ctx is not, so that started work completes.
func (b *Broker) backgroundWait(q *Request, f func(ctx, waiting context.Context)) {
	gone, leave := context.WithCancel(context.Background())
	q.Cancel = leave
	b.background(q, func(ctx context.Context) {
		waiting, cancel := context.WithCancel(ctx)
		defer cancel()
		defer leave()
		defer context.AfterFunc(gone, cancel)()
		f(ctx, waiting)
	})
}

// defaultRequestTimeout applies to a request that has no timeout of its own.
const defaultRequestTimeout = 5 * time.Second

// awaitZooKeeper returns ctx once ZooKeeper responds. If it does not within the
// request's timeout, the result is a canceled context, with which every ZooKeeper call
// fails before it starts. The client then gets REQUEST_TIMED_OUT while it still waits,
// and no topic is created or deleted afterwards.
func (b *Broker) awaitZooKeeper(ctx context.Context, timeoutMillis int32) context.Context {
	timeout := defaultRequestTimeout
	if timeoutMillis > 0 {
		timeout = time.Duration(timeoutMillis) * time.Millisecond
	}
	short, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if _, _, err := b.ZooKeeper.Exists(short, znode.Topics); err != nil {
		return short
	}
	return ctx
}

var errPanic = errors.New("the handler panicked")

// recoverPanic keeps a panic in one request's background work from crashing the
// broker.
func (b *Broker) recoverPanic(q *Request) {
	if p := recover(); p != nil {
		b.Log.Error("request handler panicked", "api", Lookup(q.Key).Name, "panic", p, "stack", string(debug.Stack()))
		q.Fail(errPanic)
	}
}
