package metrics

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/interbroker"
	"barnabas/internal/metrics/exposition"
	"barnabas/internal/metrics/jmx"
	"barnabas/internal/sys/stats"
	"barnabas/internal/zk/keeper"
)

// componentTimeout bounds each of a scrape's three waits: for the controller, the
// group coordinators and other brokers. Prometheus gives up after 10 s by default.
const componentTimeout = 2 * time.Second

const kafkaServer = "kafka.server:type=KafkaServer"

// collector is what lasts from one scrape to the next.
type collector struct {
	*Sources
	offsets           *interbroker.OffsetReader
	started, previous time.Time
	rates             map[any]*stats.Rate // those that the previous scrape used
	// handlerBusy and handlerIdle are the totals of the previous scrape, per CPU.
	handlerBusy, handlerIdle time.Duration
	// lateProducerCount gets the result of a count that a scrape has given up on; nil if there is none.
	lateProducerCount chan int
	teamTraffic       teamTraffic
}

func newCollector(sources *Sources, started time.Time) *collector {
	return &collector{Sources: sources, offsets: sources.Peers.NewOffsetReader(), started: started, previous: started}
}

// scrape is one pass over the components. MBeans go to page, other series to out.
type scrape struct {
	*collector
	page       *jmx.Page
	out        *exposition.Writer
	now        time.Time
	usedRates  map[any]*stats.Rate
	incomplete bool
}

func (s *scrape) collect() {
	s.usedRates = map[any]*stats.Rate{}
	listed := s.listProblems()
	s.identity()
	s.controller()
	s.failureDetection()
	s.peers()
	s.zooKeeper()
	s.replicas()
	s.teams()
	s.logDirs()
	s.cleaner()
	s.requests()
	s.connections()
	s.admission()
	s.quotas()
	s.clientFailures()
	s.coordinators()
	s.shares()
	s.mirrors()
	s.backup()
	s.registry()
	s.validation()
	s.security()
	s.problems(<-listed)
	s.rates, s.previous = s.usedRates, s.now
}

// rate returns the one-minute rate of the counter that key identifies.
func (s *scrape) rate(key any, count int64) float64 {
	r := s.rates[key]
	if r == nil {
		r = stats.NewRate(s.previous)
	}
	s.usedRates[key] = r
	r.Update(count, s.now)
	return r.OneMinute
}

func (s *scrape) gauge(prefix, name string, value int) {
	s.page.Bean(prefix, "name", name).Gauge(int64(value))
}

func (s *scrape) meter(prefix, name string, count int64, events string) {
	s.page.Bean(prefix, "name", name).Meter(count, events)
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// kafkaVersion is the release whose behavior the broker has. Operators such as
// Koperator choose their features by it.
const kafkaVersion = "3.9.1"

func (s *scrape) identity() {
	const appInfo = "kafka.server:type=app-info"
	id := strconv.Itoa(int(s.ID))
	s.page.Bean(kafkaServer, "name", "ClusterId").Text("Value", s.ClusterID)
	s.page.Bean(appInfo).Text("version", kafkaVersion).Text("commit-id", "barnabas").Int("start-time-ms", s.started.UnixMilli())
	s.page.Bean(appInfo, "id", id).Text("Version", kafkaVersion).Text("CommitId", "barnabas").Int("StartTimeMs", s.started.UnixMilli())
	s.out.Gauge("barnabas_broker_info", "The broker's identity, as labels.").Sample(1, "broker_id", id, "cluster_id", s.ClusterID)
}

func (s *scrape) controller() {
	const gauges, meters = "kafka.controller:type=KafkaController", "kafka.controller:type=ControllerStats"
	s.gauge(gauges, "ActiveControllerCount", oneIf(s.Controller.IsActive()))
	ctx, cancel := context.WithTimeout(context.Background(), componentTimeout)
	defer cancel()
	c, ok := s.Controller.Stats(ctx)
	if !ok {
		s.incomplete = true
		return
	}
	s.gauge(gauges, "ActiveBrokerCount", c.Brokers)
	s.gauge(gauges, "GlobalTopicCount", c.Topics)
	s.gauge(gauges, "GlobalPartitionCount", c.Partitions)
	s.gauge(gauges, "OfflinePartitionsCount", c.OfflinePartitions)
	s.gauge(gauges, "PreferredReplicaImbalanceCount", c.Imbalanced)
	s.gauge(gauges, "TopicsToDeleteCount", c.TopicsToDelete)
	s.gauge("kafka.controller:type=ControllerEventManager", "EventQueueSize", c.QueuedEvents)
	s.meter(meters, "UncleanLeaderElectionsPerSec", c.UncleanElections, "elections")
	s.page.Bean(meters, "name", "LeaderElectionRateAndTimeMs").Timer(&c.Elections)
}

func (s *scrape) zooKeeper() {
	const session = "kafka.server:type=SessionExpireListener"
	c, state := s.ZooKeeper.Counters(), s.ZooKeeper.StateName()
	s.page.Bean(session, "name", "SessionState").Text("Value", state)
	s.meter(session, "ZooKeeperSyncConnectsPerSec", c.Connects.Load(), "syncconnects")
	s.meter(session, "ZooKeeperDisconnectsPerSec", c.Disconnects.Load(), "disconnects")
	s.meter(session, "ZooKeeperExpiresPerSec", c.Expirations.Load(), "expires")
	s.meter(session, "ZooKeeperAuthFailuresPerSec", c.AuthFailures.Load(), "authfailures")
	s.meter(session, "ZooKeeperReadOnlyConnectsPerSec", 0, "readonlyconnects") // the client never asks for a read-only session
	latency := c.Latency.Snapshot()
	s.page.Bean("kafka.server:type=ZooKeeperClientMetrics,name=ZooKeeperRequestLatencyMs").Histogram(&latency)
	s.out.Histogram("barnabas_zookeeper_request_duration_seconds", "Latency of the broker's ZooKeeper requests.").Buckets(&latency)
	s.out.Gauge("barnabas_zookeeper_connected", "1 while the broker is connected to ZooKeeper.").Sample(float64(oneIf(state == "CONNECTED")))
	s.out.Gauge("barnabas_topics_config_in_doubt", "Topics whose cleanup is suspended because their configuration is unreadable, invalid or stale.").Sample(float64(s.Configs.TopicsInDoubt()))
}

func (s *scrape) keeper(u keeper.Usage) {
	s.out.Gauge("barnabas_keeper_znodes", "Znodes in the embedded ZooKeeper.").Sample(float64(u.Znodes))
	s.out.Gauge("barnabas_keeper_ephemeral_znodes", "Ephemeral znodes in the embedded ZooKeeper.").Sample(float64(u.Ephemerals))
	s.out.Gauge("barnabas_keeper_data_bytes", "Approximate size of the embedded ZooKeeper's tree.").Sample(float64(u.DataBytes))
	s.out.Gauge("barnabas_keeper_watches", "Watches set in the embedded ZooKeeper.").Sample(float64(u.Watches))
	s.out.Gauge("barnabas_keeper_sessions", "Sessions of the embedded ZooKeeper.").Sample(float64(u.Sessions))
	s.out.Gauge("barnabas_keeper_connections", "Connections to the embedded ZooKeeper.").Sample(float64(u.Connections))
	s.out.Gauge("barnabas_keeper_outstanding_requests", "Requests in flight in the embedded ZooKeeper.").Sample(float64(u.Outstanding))
	s.out.Counter("barnabas_keeper_requests_total", "Requests served by the embedded ZooKeeper.").Sample(float64(u.Requests))
	s.out.Counter("barnabas_keeper_request_seconds_total", "Total latency of the embedded ZooKeeper's requests.").Sample(u.RequestTime.Seconds())
	s.out.Counter("barnabas_keeper_expired_sessions_total", "Sessions that the embedded ZooKeeper expired.").Sample(float64(u.ExpiredSessions))
}

func (s *scrape) security() {
	var denials int64
	if a := s.Authorizer; a != nil {
		denials = a.Denials()
	}
	s.out.Counter("barnabas_authorization_denials_total", "Operations denied by ACLs.").Sample(float64(denials))
	s.out.Gauge("barnabas_certificate_expiry_timestamp_seconds", "When the first certificate in a TLS listener's chain expires.")
	expiry := s.Security.CertificateExpiry()
	for _, listener := range slices.Sorted(maps.Keys(expiry)) {
		s.out.Sample(float64(expiry[listener].Unix()), "listener", listener)
	}
}
