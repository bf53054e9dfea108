package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/cluster/loss"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/sys/wakeup"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

const (
	// retryBackoff is the pause before a request that ZooKeeper rejected is retried.
	retryBackoff = time.Second
	// progressInterval is how often a long wait is logged.
	progressInterval = 10 * time.Second
)

// Options are the arguments of Connect.
type Options struct {
	Config    *config.Broker // only properties that cannot change at runtime are read
	FS        vfs.FS
	BootID    string            // see storage.Options
	ZooKeeper zookeeper.Options // includes the dialer
	// Advertised returns the listeners to register.
	Advertised func() []config.Listener
	// Unreachable returns the registered brokers that the failure detector cannot reach.
	Unreachable func() map[int32]string
	// Registering, optional, is called before each registration, in its session.
	Registering func(context.Context)
	// MinISR, optional, returns the default min.insync.replicas, and UsesMinISR whether that or the
	// value of any replicated partition is above 1.
	MinISR     func() int32
	UsesMinISR func() bool
	// Metadata returns the broker's cache. It is called only after Join.
	Metadata func() *metadata.Cache
	// Stamp turns a reading of time.Now into the cluster's time, and Expired reports whether what is
	// kept for a period from a stored time may be deleted. Neither is called before Join.
	Stamp   func(time.Time) time.Time
	Expired func(stored time.Time, period time.Duration) bool
	// NewClusterID, optional, is the id of a cluster that has none yet.
	NewClusterID string
	Logger       *slog.Logger
}

// Member is this broker's membership in the cluster. Close must be called.
type Member struct {
	resolved resolved

	o     Options
	log   *slog.Logger
	zk    *zookeeper.Client
	id    int32
	epoch atomic.Int64
	saved atomic.Bool // this run has written sessionFile
	lost  *LostLogs
	logs  *storage.Manager // set by Join

	cluster string // its id; set by Identify

	absent      atomic.Pointer[absences]
	absentLock  semaphore.Semaphore                // serializes updateAbsences; held over I/O
	absentWrite sync.Mutex                         // serializes changes of absent; held over the write of absentFile
	observing   atomic.Pointer[map[int32]int64]    // the live brokers, while an update may add bounds for the others
	absentSaved string                             // the content of absentFile; guarded by absentWrite
	returned    sync.Map                           // broker id -> time.Time of its last fetch that was withheld
	wakeAbsent  atomic.Pointer[context.CancelFunc] // ends TrackAbsentReplicas' wait

	lineages *lineages

	peerKinds *peerKinds

	losses *loss.Ledger // set by Identify
	// keptAcknowledged is true for the replicas that were complete, and are unverified only for a sign that
	// no acknowledged record can explain. Join writes it, before any partition has a role.
	keptAcknowledged map[wire.TopicPartition]bool
	// onlyNewMount is the same for storage.Loss.OnlyNewMount.
	onlyNewMount map[wire.TopicPartition]bool

	registered atomic.Bool
	unverified atomic.Bool // a replica may have lost records before this run

	minISR        atomic.Int32  // see znode.Broker.MinISR
	minISRChanged wakeup.Signal // wakes TrackMinISR

	// Startup owns these.
	previousID      int64 // the session that sessionFile named, or 0
	closedAt        int64 // the zxid at which the previous run closed its session, or 0
	survey          storage.Survey
	listsLogs       bool                     // see storage.Manager.ListLogs; constant after Join
	interrupted     map[string]startupMarker // what earlier startups have left, by absolute log directory
	evidenceWritten bool                     // this one has made a rejoiningFile durable
	inherited       bool                     // Kafka or an early release ran last, so nothing shows whether its crash lost the page cache
	distrust        string                   // why no log can be assumed complete; empty if there is no such reason

	foundTopics bool // set by Join
	crashed     bool // set by Survey

	generations generations
	restored    atomic.Bool

	retry     <-chan time.Time // owned by Run: when to retry a rejected registration
	saveAgain <-chan time.Time // owned by Join, then by Run: when to retry saveSession
}

// Connect closes the session of the previous run and opens a new one. It
// retries until ZooKeeper responds, ctx ends or zookeeper.connection.timeout.ms,
// if set, has passed.
func Connect(ctx context.Context, o Options) (*Member, error) {
	m := &Member{o: o, log: o.Logger, lost: newLostLogs(), lineages: newLineages(), absentLock: semaphore.New(1)}
	m.absent.Store(&absences{})
	m.keptAcknowledged = map[wire.TopicPartition]bool{}
	m.onlyNewMount = map[wire.TopicPartition]bool{}
	m.minISRChanged = wakeup.NewSignal()
	m.peerKinds = newPeerKinds()
	if key := "zookeeper.connection.timeout.ms"; o.Config.Has(key) && !o.Config.EmbeddedKeeper() {
		timeout := o.Config.Duration(key)
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout,
			fmt.Errorf("no connection to ZooKeeper (%s) within %s=%d", o.ZooKeeper.Connect, key, timeout.Milliseconds()))
		defer cancel()
	}
	if err := m.openSession(ctx); err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return m, nil
}

func (m *Member) openSession(ctx context.Context) (err error) {
	if err = m.closePreviousSession(ctx); err != nil {
		return err
	}
	if m.zk, err = zookeeper.New(m.o.ZooKeeper); err != nil {
		return err
	}
	if err = m.untilConnected(ctx, m.zk.Start); err != nil {
		m.zk.Close()
	}
	return err
}

// ZooKeeper returns the broker's client. Its events belong to the Member.
func (m *Member) ZooKeeper() *zookeeper.Client { return m.zk }

// Epoch returns the broker epoch: the czxid of the current registration.
func (m *Member) Epoch() int64 { return m.epoch.Load() }

// Registered reports whether the broker is registered, as far as it knows.
func (m *Member) Registered() bool { return m.registered.Load() }

// FoundTopics reports whether ZooKeeper had any topic when the broker joined.
func (m *Member) FoundTopics() bool { return m.foundTopics }

// Crashed reports whether the previous run ended without a clean shutdown.
func (m *Member) Crashed() bool { return m.crashed }

// LostLogs returns the partitions that this broker must not lead.
func (m *Member) LostLogs() *LostLogs { return m.lost }

// Losses returns the partitions that may have lost acknowledged records. It is current after Join.
func (m *Member) Losses() *loss.Ledger { return m.losses }

// Close closes the session, which deletes the registration.
func (m *Member) Close() {
	m.zk.Close()
	if !m.zk.SessionClosed() {
		m.log.Warn("ZooKeeper is unreachable; the session stays open until it expires or the broker restarts")
		m.markSessionAbandoned()
		return
	}
	m.forgetSession()
}

// Hooks connect Run to the other users of the session.
type Hooks struct {
	// Event receives every event but session expiry, in order. It must not block.
	Event func(zookeeper.Event)
	// Expired returns once nothing meant for the expired session can be sent.
	Expired func(context.Context) error
	// Registered is called whenever the broker has registered again. All
	// watches may have been lost.
	Registered func()
}

// Run keeps the broker registered until ctx ends or the session is closed. An
// error means that the broker cannot continue.
func (m *Member) Run(ctx context.Context, h Hooks) error {
	defer m.saveLostLogs()
	m.watchRegistration(ctx, h)
	checkLost := m.lost.nextCheck()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-m.retry:
			m.watchRegistration(ctx, h)
		case <-m.saveAgain:
			m.saveSession()
		case <-checkLost:
			m.checkLostLogs(ctx)
			checkLost = m.lost.nextCheck()
		case e, open := <-m.zk.Events():
			if !open {
				return nil
			}
			if err := m.handle(ctx, e, h); err != nil && ctx.Err() == nil {
				return err
			}
		}
	}
}

func (m *Member) handle(ctx context.Context, e zookeeper.Event, h Hooks) error {
	switch {
	case e.State == jute.StateExpired:
		return m.renewSession(ctx, h)
	case e.Type == jute.EventNone && e.State == jute.StateDisconnected:
		m.log.Warn("ZooKeeper connection lost; still serving clients")
	case e.Type == jute.EventNone, e.Path == znode.BrokerPath(m.id):
		m.watchRegistration(ctx, h)
	}
	h.Event(e)
	return nil
}

// renewSession registers in a new session (invariant 5). Clients are served
// throughout. No record was lost, so the ISRs need not be left first.
func (m *Member) renewSession(ctx context.Context, h Hooks) error {
	m.registered.Store(false)
	m.log.Warn("ZooKeeper session expired; registering in a new session")
	if err := h.Expired(ctx); err != nil {
		return err
	}

	for {
		if err := m.untilConnected(ctx, m.zk.Renew); err != nil {
			return err
		}

		// A session also expires when ZooKeeper is wiped, and may now be another cluster's.
		_, err := m.clusterID(ctx, m.cluster)
		if err == nil {
			_, err = m.awaitFreeID(ctx)
		}
		if err == nil {
			m.saveSession()
			err = m.register(ctx)
		}
		if err == nil {
			break
		}

		if !errors.Is(err, jute.ErrSessionExpired) && ctx.Err() == nil {
			m.log.Error("registration after session expiry failed; retrying", "err", err)
			pacing.Sleep(ctx, retryBackoff)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}

	h.Registered()
	m.watchRegistration(ctx, h)
	return nil
}

// untilConnected calls connect, which retries by itself, and logs while it does.
func (m *Member) untilConnected(ctx context.Context, connect func(context.Context) error) error {
	done := make(chan error, 1)
	go func() { done <- connect(ctx) }()
	timer := time.NewTimer(time.Second)
	defer timer.Stop()
	for {
		select {
		case err := <-done:
			return err
		case <-timer.C:
			m.log.Warn("ZooKeeper is unreachable; retrying", "zookeeper_connect", m.o.ZooKeeper.Connect)
			timer.Reset(progressInterval)
		}
	}
}

// read returns the current content of one znode.
func (m *Member) read(ctx context.Context, path string) (zookeeper.Read, error) {
	if err := m.zk.Barrier(ctx); err != nil {
		return zookeeper.Read{}, err
	}
	reads, err := m.zk.GetMany(ctx, []string{path}, false)
	if err != nil {
		return zookeeper.Read{}, err
	}
	return reads[0], reads[0].Err
}
