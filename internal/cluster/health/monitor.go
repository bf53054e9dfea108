package health

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/replica"
	"barnabas/internal/sys/wakeup"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// minInterval bounds the probe rate, whatever the timeout.
const minInterval = 10 * time.Millisecond

// Options are the arguments of [New]. All are required.
type Options struct {
	ClusterID string
	BrokerID  int32
	Timeout   time.Duration // broker.failure.detection.ms
	// ZooKeeper is the broker's session. Its events must be passed to [Monitor.Event].
	ZooKeeper *zookeeper.Client
	Disk      *Disk
	Replicas  *replica.Manager
	Metadata  *metadata.Cache
	LogDirs   []string
	// FullDirs and OnlineDirs return the log directories in that state. They do no I/O.
	FullDirs, OnlineDirs func() []string
	// Listeners are the inter-broker listener and then any control plane listener.
	Listeners []string
	Dialer    func(listener string) peer.Dialer
	// CertificateExpired reports whether this broker's own inter-broker certificate has expired.
	CertificateExpired func() bool
	// Witnessed means that ZooKeeper is a quorum that does not depend on this broker alone.
	Witnessed bool
	// YieldQuorum hands leadership of the quorum to another node, if this one has it.
	YieldQuorum func()
	// AllBarnabas reports whether no Kafka broker is live. The first report waits
	// for that, so that nothing is added to the znodes of a Kafka cluster.
	AllBarnabas func() bool
	// Controller returns the id of the controller, as far as it is known.
	Controller func() int32
	// Changed receives each view. It must not block.
	Changed func(View)
	Logger  *slog.Logger
}

// Monitor is one broker's part of the failure detector.
type Monitor struct {
	o            Options
	interval     time.Duration
	wake         wakeup.Signal // there is something to publish or read
	refreshDue   atomic.Bool   // the next sync reads everything
	anyAccused   atomic.Bool   // a report accuses a broker; written by syncLoop
	checkDue     wakeup.Signal // another broker reports a slow disk, or this one's crawls
	witnessDue   wakeup.Signal // the only peer is silent
	stopping     atomic.Bool   // see Leave
	stopped      wakeup.Signal // the report says so
	slowFor      int           // ticks for which DiskSlow stays set; owned by Run
	connectivity atomic.Int32  // a Connectivity; written by connectivityLoop
	unanswered   atomic.Int64  // ticks since a probe last succeeded
	view         atomic.Pointer[View]
	judged       atomic.Pointer[judgment] // the last that Verdict computed
	work         sync.WaitGroup

	mu struct {
		sync.Mutex
		detector detector
		probes   map[peerID]*probe
		round    uint64       // of peersToPad, as of the last tick
		accused  bool         // anyAccused, as of the last tick
		disk     znode.Health // as of the last tick
		synced   []byte       // the findings that the last sync saw; nil if it must be repeated
		mixed    bool         // the last sync is waiting for Options.AllBarnabas
	}
}

// judgment is a verdict, and what it was computed from.
type judgment struct {
	view       *View
	controller int32
	verdict    Verdict
}

// New returns a Monitor that does nothing until Run.
func New(o Options) *Monitor {
	m := &Monitor{o: o, interval: max(o.Timeout/ticksPerTimeout, minInterval), wake: wakeup.NewSignal(), checkDue: wakeup.NewSignal()}
	m.witnessDue, m.stopped = wakeup.NewSignal(), wakeup.NewSignal()
	m.mu.detector = detector{timeout: o.Timeout, peers: map[peerID]*peerState{}}
	m.mu.probes = map[peerID]*probe{}
	m.view.Store(new(View))
	return m
}

// Event passes on an event of the ZooKeeper client. It never blocks.
func (m *Monitor) Event(e zookeeper.Event) {
	switch {
	case e.Type == jute.EventNodeDataChanged && strings.HasPrefix(e.Path, znode.HealthReports+"/"):
		m.wake.Wake() // syncLoop knows which reports have changed
	case e.Type == jute.EventNone, strings.HasPrefix(e.Path, znode.HealthReports), strings.HasPrefix(e.Path, znode.BrokerIDs):
		m.Refresh()
	}
}

// Refresh makes the monitor read everything again, as it must in a new session. It then publishes its report
// if that is missing or has changed.
func (m *Monitor) Refresh() {
	m.refreshDue.Store(true)
	m.wake.Wake()
}

// Verdict returns the current verdict, as far as this broker knows. It is computed again only
// when the view or the controller has changed.
func (m *Monitor) Verdict() Verdict {
	view, controller := m.view.Load(), m.o.Controller()
	j := m.judged.Load()
	if j == nil || j.view != view || j.controller != controller {
		j = &judgment{view, controller, view.Judge(controller)}
		m.judged.Store(j)
	}
	return j.verdict
}

// leaveTimeout bounds the wait for ZooKeeper that Leave adds to a shutdown.
const leaveTimeout = time.Second

// Leave reports that this broker is shutting down, so that it is not shown to operators as a suspect when its
// port closes. wait returns once that is published, or leaveTimeout after the call of Leave. It returns at
// once if the view has fewer than two brokers or ZooKeeper is disconnected.
func (m *Monitor) Leave() (wait func()) {
	m.stopping.Store(true)
	m.Refresh()
	deadline := time.Now().Add(leaveTimeout)
	return func() {
		if len(*m.view.Load()) > 1 && m.o.ZooKeeper.Connected() {
			ctx, cancel := context.WithDeadline(context.Background(), deadline)
			defer cancel()
			await(ctx, m.stopped)
		}
	}
}

// Run monitors until ctx ends. The broker must be accepting connections.
func (m *Monitor) Run(ctx context.Context) {
	defer m.work.Wait()
	demoted, ticked, failing := wakeup.NewSignal(), wakeup.NewSignal(), wakeup.NewSignal()
	m.Refresh()

	m.work.Go(func() { m.syncLoop(ctx) })
	m.work.Go(func() {
		for n := 0; await(ctx, demoted); n++ {
			m.stepDown(ctx)
			m.refreshController(ctx)
			m.refreshLeaders(ctx, n%fullRefreshTicks == fullRefreshTicks-1)
		}
	})
	m.work.Go(func() {
		for await(ctx, ticked) {
			verdict := m.Verdict()
			m.o.Replicas.SetFailing(verdict.failingFollowers(m.o.BrokerID))
			if follower, ok := verdict.CutOff(m.o.BrokerID); ok && !m.diskFailed() {
				m.o.Replicas.DropLagging(follower, m.o.Timeout/3)
			}
		}
	})
	m.work.Go(func() {
		for await(ctx, m.checkDue) {
			m.o.Disk.check(m.o.OnlineDirs())
			await(ctx, time.After(ticksPerTimeout/2*m.interval))
		}
	})

	connectivityDue := wakeup.NewSignal()
	m.work.Go(func() { m.connectivityLoop(ctx, connectivityDue) })
	if m.o.Witnessed {
		m.work.Go(func() { m.witnessLoop(ctx) })
		m.work.Go(func() { m.yieldLoop(ctx, failing) })
	}

	// A timer and not a ticker, so that no ticks are made up for after a pause. A tick's
	// probes get nearly a whole interval, even if that tick was late.
	timer := time.NewTimer(wakeup.Until(m.interval))
	defer timer.Stop()
	for await(ctx, timer.C) {
		isolated := m.tick()
		verdict := m.Verdict()
		suspect := verdict.Unreachable[m.o.BrokerID] != "" || m.diskFailed()
		if suspect || isolated {
			failing.Wake()
		}
		if suspect {
			demoted.Wake()
		}
		ticked.Wake()
		connectivityDue.Wake()
		timer.Reset(wakeup.Toward(m.interval, m.interval/50))
	}
}

// await reports whether ch delivered before ctx ended.
func await[T any](ctx context.Context, ch <-chan T) bool {
	select {
	case <-ch:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// tick ends a probe interval: it updates the findings about the disks and the peers, starts the next probes,
// and requests a sync if the findings have changed and need not wait for Options.AllBarnabas. It reports
// whether there are peers, and none has responded for a timeout.
func (m *Monitor) tick() (isolated bool) {
	m.unanswered.Add(1)
	var disk znode.Health
	if full := len(m.o.FullDirs()); full >= len(m.o.LogDirs) {
		disk.DiskFull = true
	} else if full > 0 {
		disk.Full = m.fullReplicas()
	}
	m.o.Disk.tick(m.interval, &disk)

	// When shared storage recovers, the faults must be withdrawn before the warnings.
	if m.slowFor = max(m.slowFor-1, 0); disk.DiskSlow {
		m.slowFor = ticksPerTimeout
	}
	disk.DiskSlow = m.slowFor > 0

	m.checkDiskIfPeerIsSlow()
	if m.o.Disk.crawling() {
		m.checkDue.Wake()
	}

	allBarnabas := m.o.AllBarnabas()
	overdue := m.o.Replicas.OverdueLeaders(m.interval)
	for id, h := range *m.view.Load() {
		if h.DiskSlow {
			delete(overdue, id) // its own report decides, since the storage may be shared
		}
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.disk = disk
	if m.mu.detector.needsWitness() {
		m.witnessDue.Wake()
	}
	m.mu.detector.tick(overdue)
	m.startProbesLocked(time.Now())

	if (allBarnabas || !m.mu.mixed) && !bytes.Equal(m.findingsLocked().Encode(), m.mu.synced) {
		m.Refresh()
	}
	return m.mu.detector.isolated >= ticksPerTimeout
}

// checkDiskIfPeerIsSlow requests a test write if another broker reports a slow disk. Without one, an
// idle broker would not notice that it shares the stall (invariant 6).
func (m *Monitor) checkDiskIfPeerIsSlow() {
	for id, h := range *m.view.Load() {
		if h.DiskSlow && id != m.o.BrokerID {
			m.checkDue.Wake()
		}
	}
}

// fullReplicas returns the names for [znode.Health.Full]: the replicas in a full log directory that
// share their ISR with another broker. It returns at most maxFailed. The rest follow as the first ones
// leave their ISRs.
func (m *Monitor) fullReplicas() (names []string) {
	for _, p := range m.o.Replicas.Partitions() {
		if isr := p.View().ISR; len(isr) > 1 && slices.Contains(isr, m.o.BrokerID) && p.Log() != nil && p.Log().DiskFull() {
			names = append(names, p.TopicPartition.String())
		}
	}
	slices.Sort(names)
	return names[:min(len(names), maxFailed)]
}

// findingsLocked returns this broker's report, without the fields that sync adds.
func (m *Monitor) findingsLocked() znode.Health {
	h := m.mu.disk
	h.Unreachable = m.mu.detector.evidence()
	h.Witnessed, h.Stopping = m.o.Witnessed, m.stopping.Load()
	return h
}
