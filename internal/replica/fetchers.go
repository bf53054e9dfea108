package replica

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"barnabas/internal/config"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/sys/wakeup"
)

// fetchers assigns followed partitions to fetchers: num.replica.fetchers per leader,
// each with one connection and one fetch session.
type fetchers struct {
	m *Manager

	mu struct {
		sync.Mutex
		all   map[fetcherKey]*fetcher
		where map[*Partition]assignment
	}
}

type fetcherKey struct {
	leader int32
	n      int
}

// assignment lasts while the partition's leader and the number of fetchers stay the same.
type assignment struct {
	*fetcher
	among int // the number of fetchers per leader when it was chosen
}

// partitionCounts counts the partitions that are assigned to a fetcher.
type partitionCounts struct {
	total   int
	byTopic map[string]int
}

func (c *partitionCounts) add(topic string, n int) {
	c.total += n
	c.byTopic[topic] += n
	if c.byTopic[topic] == 0 {
		delete(c.byTopic, topic)
	}
}

func (c *partitionCounts) less(other *partitionCounts, topic string) bool {
	return cmp.Or(c.byTopic[topic]-other.byTopic[topic], c.total-other.total) < 0
}

func newFetchers(m *Manager) *fetchers {
	s := &fetchers{m: m}
	s.mu.all = map[fetcherKey]*fetcher{}
	s.mu.where = map[*Partition]assignment{}
	return s
}

// update assigns p to a fetcher for its leader, or to none. It does not wait for the
// previous fetcher: the partition itself rejects writes from an earlier role or epoch.
func (s *fetchers) update(p *Partition) {
	s.mu.Lock()
	defer s.mu.Unlock()

	v, old := p.view.Load(), s.mu.where[p]
	leaves := s.m.leaving.Load() && !slices.Contains(v.ISR, s.m.o.BrokerID)
	follows := v.Role == Follower && v.LeaderID >= 0 && !leaves
	count := s.m.cluster.fetchersPerLeader()
	running := old.fetcher != nil && s.mu.all[old.key] == old.fetcher
	if follows && running && old.among == count && old.key.leader == v.LeaderID {
		old.changeLocked(p, v)
		return
	}

	if old.fetcher != nil {
		delete(s.mu.where, p)
		old.assigned.add(p.Topic, -1)
		old.changeLocked(p, nil) // which the view replaces if the same fetcher is chosen again
	}
	if follows {
		f := s.leastLoadedLocked(v.LeaderID, count, p.Topic)
		s.mu.where[p] = assignment{f, count}
		f.assigned.add(p.Topic, 1)
		f.changeLocked(p, v)
	}
}

// leastLoadedLocked returns the leader's fetcher with the fewest partitions of a topic, and then of all
// topics. Kafka hashes the partition's number instead. But a leader has every nth partition, so all of
// them can get the same fetcher.
func (s *fetchers) leastLoadedLocked(leader int32, count int, topic string) *fetcher {
	var best *fetcher
	for n := range count {
		key := fetcherKey{leader, n}
		f := s.mu.all[key]
		if f == nil {
			return s.startLocked(key)
		}
		if best == nil || f.assigned.less(&best.assigned, topic) {
			best = f
		}
	}
	return best
}

func (c *Cluster) fetchersPerLeader() int {
	return c.Config.Load().FetchersPerLeader(config.Machine{Cores: c.Cores, MemoryLimit: c.MemoryLimit})
}

func (s *fetchers) startLocked(key fetcherKey) *fetcher {
	o := s.m.cluster
	c := o.Config.Load()
	f := &fetcher{
		all: s, m: s.m, key: key, wake: wakeup.NewSignal(),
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
	f.assigned.byTopic = map[string]int{}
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
