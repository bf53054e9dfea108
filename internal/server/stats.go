package server

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/api"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/stats"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	apiKeys = 128 // bounds the keys of the registry
	// Clients choose their software's name and version, so the number and length of
	// distinct pairs are limited.
	maxSoftware       = 100
	maxSoftwareLength = 128
)

// Software is a client library, as it names itself in ApiVersions (KIP-511).
type Software struct{ Name, Version string }

// firstCurrent is the lowest version of each API that Kafka 3.9 does not report
// as deprecated (KIP-896).
var firstCurrent = [apiKeys]int16{
	kmsg.Produce: 3, kmsg.Fetch: 4, kmsg.ListOffsets: 1, kmsg.OffsetCommit: 2, kmsg.OffsetFetch: 1, kmsg.JoinGroup: 2,
	kmsg.CreateTopics: 2, kmsg.DeleteTopics: 1, kmsg.OffsetForLeaderEpoch: 2, kmsg.DescribeACLs: 1, kmsg.CreateACLs: 1,
	kmsg.DeleteACLs: 1, kmsg.DescribeConfigs: 1, kmsg.AlterReplicaLogDirs: 1, kmsg.DescribeLogDirs: 1, kmsg.CreateDelegationToken: 1,
	kmsg.RenewDelegationToken: 1, kmsg.ExpireDelegationToken: 1, kmsg.DescribeDelegationToken: 1,
}

// counters are a server's totals. The zero value is ready for use.
type counters struct {
	apis        [apiKeys]atomic.Pointer[apiCounters] // allocated by the first request
	fromBrokers [apiKeys]atomic.Pointer[apiCounters] // see BrokerRequestStats

	mu struct {
		sync.Mutex // guards what follows; no other lock is taken under it
		software   map[Software]bool
		listeners  map[string]*listenerCounters
	}
}

type apiCounters struct {
	versions []atomic.Int64
	noErrors atomic.Int64
	times    [phases]stats.Histogram // without the durations that are zero

	mu struct {
		sync.Mutex // guards the rare counts; no other lock is taken under it
		errors     map[wire.Code]int64
		deprecated map[DeprecatedUse]int64
	}
}

type listenerCounters struct{ accepted, closed, blockedNanos atomic.Int64 }

// DeprecatedUse is a deprecated version of an API and a client that uses it.
type DeprecatedUse struct {
	Version  int16
	Software Software
}

func newAPICounters(a *api.API) *apiCounters {
	c := &apiCounters{versions: make([]atomic.Int64, a.Max+1)}
	c.mu.errors, c.mu.deprecated = map[wire.Code]int64{}, map[DeprecatedUse]int64{}
	return c
}

// countRequest adds a request's version, errors and phase durations to the totals of its API. Other
// brokers' Fetch and AddPartitionsToTxn requests have separate totals; see BrokerRequestStats.
func (c *counters) countRequest(r *request, d *[phases]time.Duration, software *Software) {
	slot := &c.apis[r.Key]
	if r.Stats.FromFollower || r.Key == int16(kmsg.AddPartitionsToTxn) && r.Version >= 4 {
		slot = &c.fromBrokers[r.Key]
	}
	if slot.Load() == nil {
		slot.CompareAndSwap(nil, newAPICounters(r.api))
	}

	a, version := slot.Load(), r.Version
	if version > r.api.Max { // ApiVersions, which gets a response in version 0
		version = 0
	}
	for p, took := range d {
		if took > 0 {
			a.times[p].Observe(took)
		}
	}
	a.versions[version].Add(1)
	a.noErrors.Add(int64(r.Stats.NoErrors))

	if deprecated := version < firstCurrent[r.Key]; deprecated || r.Stats.Errors != nil {
		a.mu.Lock()
		defer a.mu.Unlock()
		for code, n := range r.Stats.Errors {
			a.mu.errors[code] += int64(n)
		}
		if deprecated {
			a.mu.deprecated[DeprecatedUse{version, software.orUnknown()}]++
		}
	}
}

func (s *Software) orUnknown() Software {
	if s == nil {
		return Software{"unknown", "unknown"}
	}
	return *s
}

// noteSoftware publishes the first software name and version that the client gave in ApiVersions, for
// the statistics. A new pair beyond maxSoftware or maxSoftwareLength counts as "other". The reading
// goroutine calls it.
func (c *conn) noteSoftware() {
	if c.info.SoftwareName == "" || c.software.Load() != nil {
		return
	}
	software, mu := Software{c.info.SoftwareName, c.info.SoftwareVersion}, &c.s.counters.mu
	mu.Lock()
	defer mu.Unlock()
	if !mu.software[software] && (len(mu.software) >= maxSoftware || len(software.Name)+len(software.Version) > maxSoftwareLength) {
		software = Software{"other", "other"}
	}
	if mu.software == nil {
		mu.software = map[Software]bool{}
	}
	mu.software[software] = true
	c.software.Store(&software)
}

func (c *counters) listener(name string) *listenerCounters {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.listeners == nil {
		c.mu.listeners = map[string]*listenerCounters{}
	}
	if c.mu.listeners[name] == nil {
		c.mu.listeners[name] = &listenerCounters{}
	}
	return c.mu.listeners[name]
}

// RequestStats are the totals of one API since startup.
type RequestStats struct {
	Versions   []int64 // requests by version
	Errors     map[wire.Code]int64
	Deprecated map[DeprecatedUse]int64
	Times      [phases]stats.Snapshot
}

// RequestStats overwrites r, which is large, with the totals of an API. They
// are zero without Options.Metrics.
func (s *Server) RequestStats(key int16, r *RequestStats) { s.counters.apis[key].Load().read(r) }

// BrokerRequestStats reads the totals that RequestStats leaves out because Kafka
// reports them separately: other brokers' Fetch and AddPartitionsToTxn requests.
func (s *Server) BrokerRequestStats(key int16, r *RequestStats) {
	s.counters.fromBrokers[key].Load().read(r)
}

// read overwrites r with the totals. a is nil if no request of the API has been counted.
func (a *apiCounters) read(r *RequestStats) {
	*r = RequestStats{Errors: map[wire.Code]int64{}, Deprecated: map[DeprecatedUse]int64{}}
	if a == nil {
		return
	}
	a.mu.Lock()
	maps.Copy(r.Errors, a.mu.errors)
	maps.Copy(r.Deprecated, a.mu.deprecated)
	a.mu.Unlock()
	if n := a.noErrors.Load(); n > 0 {
		r.Errors[wire.None] = n
	}
	var count int64 // read before the times, which are written first
	for v := range a.versions {
		r.Versions = append(r.Versions, a.versions[v].Load())
		count += r.Versions[v]
	}
	for p := range a.times {
		r.Times[p] = a.times[p].Snapshot()
		r.Times[p].PadWithZeros(count)
	}
}

// Merge adds other totals of the same API.
func (r *RequestStats) Merge(other *RequestStats) {
	for v, n := range other.Versions {
		if v == len(r.Versions) {
			r.Versions = append(r.Versions, 0)
		}
		r.Versions[v] += n
	}
	for code, n := range other.Errors {
		r.Errors[code] += n
	}
	for use, n := range other.Deprecated {
		r.Deprecated[use] += n
	}
	for p := range r.Times {
		r.Times[p].Merge(&other.Times[p])
	}
}

// Stats describes the connections and the requests in flight.
type Stats struct {
	Listeners        map[string]ListenerStats
	WaitingForMemory int
	QueuedResponses  int
	Parked           [apiKeys]int // by API key: requests in the Remote phase
}

// ListenerStats describes the connections of a listener.
type ListenerStats struct {
	Accepted, Closed int64
	Blocked          time.Duration    // spent waiting for connection limits
	Software         map[Software]int // open connections
}

// Stats returns the current values. It visits every connection.
func (s *Server) Stats() Stats {
	conns, m := s.connections(), &s.memory
	all := Stats{Listeners: map[string]ListenerStats{}, WaitingForMemory: int(m.requests.Waiting() + m.reserve.Waiting() + m.login.Waiting() + m.responses.Waiting())}
	s.counters.mu.Lock()
	for name, l := range s.counters.mu.listeners {
		all.Listeners[name] = ListenerStats{Closed: l.closed.Load(), Accepted: l.accepted.Load(),
			Blocked: time.Duration(l.blockedNanos.Load()), Software: map[Software]int{}}
	}
	s.counters.mu.Unlock()
	for _, c := range conns {
		all.Listeners[c.info.Listener].Software[c.software.Load().orUnknown()]++
		c.mu.Lock()
		for r := c.mu.first; r != nil; r = r.next {
			switch {
			case r.inHandler || r.api == api.SASLToken:
			case r.done:
				all.QueuedResponses++
			default:
				all.Parked[r.api.Key]++
			}
		}
		c.mu.Unlock()
	}
	return all
}
