package replica

import (
	"context"
	"slices"
	"sync"

	"barnabas/internal/config"
	"barnabas/internal/protocol/peer"
)

// fetchers assigns followed partitions to fetchers: num.replica.fetchers per leader,
// each with one connection and one fetch session.
type fetchers struct {
	m *Manager

	mu struct {
		sync.Mutex
		all   map[fetcherKey]*fetcher
		where map[*Partition]*fetcher
	}
}

type fetcherKey struct {
	leader int32
	n      int
}

func newFetchers(m *Manager) *fetchers {
	s := &fetchers{m: m}
	s.mu.all = map[fetcherKey]*fetcher{}
	s.mu.where = map[*Partition]*fetcher{}
	return s
}

// update assigns p to a fetcher for its leader, or to none. It does not wait for the
// previous fetcher: the partition itself rejects writes from an earlier role or epoch.
func (s *fetchers) update(p *Partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v, old := p.view.Load(), s.mu.where[p]
	leaves := s.m.leaving.Load() && !slices.Contains(v.ISR, s.m.o.BrokerID)
	if v.Role != Follower || v.LeaderID < 0 || leaves {
		if old != nil {
			delete(s.mu.where, p)
			old.changeLocked(p, nil)
		}
		return
	}
	key := fetcherKey{v.LeaderID, fetcherOf(p, s.count())}
	f := s.mu.all[key]
	if f == nil {
		f = s.startLocked(key)
	}
	if old != nil && old != f {
		old.changeLocked(p, nil)
	}
	s.mu.where[p] = f
	f.changeLocked(p, v)
}

// A fetcher receives, checks and writes in turn, so it keeps at most one core busy. Unless
// num.replica.fetchers is set, each leader gets one for every so many cores and bytes of memory.
const (
	coresPerFetcher  = 4
	memoryPerFetcher = 512 << 20
	mostFetchers     = 4
)

func (s *fetchers) count() int { return s.m.cluster.fetchersPerLeader() }

func (c *Cluster) fetchersPerLeader() int {
	const key = "num.replica.fetchers"
	if b := c.Config.Load(); b.IsSet(key) {
		return max(1, b.Int(key))
	}
	return int(max(1, min(int64(c.Cores/coresPerFetcher), c.MemoryLimit/memoryPerFetcher, mostFetchers)))
}

// fetcherOf spreads partitions as Kafka does (AbstractFetcherManager.getFetcherId).
func fetcherOf(p *Partition, count int) int {
	h := int32(0)
	for _, c := range p.Topic { // topic names are ASCII
		h = 31*h + c
	}
	h = 31*h + p.Index
	if h == -1<<31 {
		h = 0
	}
	return int(max(h, -h)) % count
}

func (s *fetchers) startLocked(key fetcherKey) *fetcher {
	o := s.m.cluster
	c := o.Config.Load()
	f := &fetcher{
		all: s, m: s.m, key: key, wake: make(chan struct{}, 1),
		conn: o.route().To(key.leader, peer.Options{
			ClientID: o.ClientID, Timeout: c.Duration("replica.socket.timeout.ms"), MaxPause: c.Duration("replica.fetch.backoff.ms"),
			MaxResponse: maxResponseSize(c),
			Negotiate:   o.IBP.OffsetsForLeaderEpoch() < flexibleEpochVersion, // see epochEnds
		}),
		topics:      map[string]*followedTopic{},
		maxInFlight: c.Int("replica.fetch.max.in.flight"),
		onFetch:     o.IBP >= config.V2_7IV1,
		ids:         map[[16]byte]*followedTopic{},
	}
	f.pending = map[*Partition]*View{}
	s.mu.all[key] = f
	s.m.work.Go(func() { f.run(s.m.ctx) })
	return f
}

// route leads to the brokers that replicas fetch and repair from.
func (c *Cluster) route() peer.Route {
	return peer.Route{Cluster: c.Peers, Address: c.Address, Dialer: c.Dialer}
}

// maxResponseSize bounds a Fetch response. Kafka's leaders exceed the request's limit
// only by framing and by an oversized first batch, which the topic's max.message.bytes
// bounds.
func maxResponseSize(c *config.Broker) int {
	return max(100<<20, 2*c.Int("replica.fetch.response.max.bytes"))
}

// removeIdle removes a fetcher without partitions. It returns false if changes are
// pending.
func (s *fetchers) removeIdle(f *fetcher) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(f.pending) > 0 {
		return false
	}
	delete(s.mu.all, f.key)
	return true
}

// takeChanges returns the changes since the last call.
func (s *fetchers) takeChanges(f *fetcher) map[*Partition]*View {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(f.pending) == 0 {
		return nil
	}
	changes := f.pending
	f.pending = map[*Partition]*View{}
	return changes
}

// begin returns the context for one fetch, which a change may cancel. It returns false
// if changes are pending.
func (s *fetchers) begin(ctx context.Context, f *fetcher, flight inFlight) (context.Context, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(f.pending) > 0 {
		return nil, false
	}
	ctx, f.interrupt = context.WithCancel(ctx)
	f.flight, f.interrupted = flight, false
	return ctx, true
}

func (s *fetchers) end(f *fetcher) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f.interrupt()
	f.interrupt = nil
}
