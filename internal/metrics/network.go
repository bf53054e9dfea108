package metrics

import (
	"maps"
	"runtime"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/api"
	"barnabas/internal/server"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const requestMetrics = "kafka.network:type=RequestMetrics"

var phaseNames = [len(server.RequestStats{}.Times)]string{
	server.RequestQueue:  "RequestQueueTimeMs",
	server.Local:         "LocalTimeMs",
	server.Remote:        "RemoteTimeMs",
	server.ResponseQueue: "ResponseQueueTimeMs",
	server.ResponseSend:  "ResponseSendTimeMs",
	server.Total:         "TotalTimeMs",
	server.Throttle:      "ThrottleTimeMs",
}

func (s *scrape) requests() {
	var busySeconds float64
	var r, brokers server.RequestStats
	s.out.Histogram("barnabas_request_duration_seconds", "Time from reading a request to sending its response.")
	distinct := func(name string, r *server.RequestStats) {
		s.request(name, r)
		if total := &r.Times[server.Total]; total.Count > 0 {
			s.out.Buckets(total, "request", name)
		}
		busySeconds += r.Times[server.Local].Seconds
	}
	for _, a := range api.All() {
		s.Server.RequestStats(a.Key, &r)
		switch kmsg.Key(a.Key) {
		case kmsg.Fetch:
			s.Server.BrokerRequestStats(a.Key, &brokers)
			distinct("FetchConsumer", &r)
			distinct("FetchFollower", &brokers)
			r.Merge(&brokers)
			s.request(a.Name, &r) // Kafka counts each fetch under two names
		case kmsg.AddPartitionsToTxn:
			s.Server.BrokerRequestStats(a.Key, &brokers)
			distinct(a.Name, &r)
			distinct("AddPartitionsToTxnVerification", &brokers)
			r.Merge(&brokers)
		default:
			distinct(a.Name, &r)
		}
		for code, count := range r.Errors {
			s.page.Bean(requestMetrics, "name", "ErrorsPerSec", "request", a.Name, "error", code.String()).Meter(count, "requests")
		}
	}
	s.idleness(busySeconds)

	const cache = "kafka.server:type=FetchSessionCache"
	sessions := s.Fetches.Stats()
	s.gauge(cache, "NumIncrementalFetchSessions", sessions.Sessions)
	s.gauge(cache, "NumIncrementalFetchPartitionsCached", sessions.Partitions)
	s.meter(cache, "IncrementalFetchSessionEvictionsPerSec", sessions.Evictions, "evictions")
}

func (s *scrape) request(name string, r *server.RequestStats) {
	for phase := range r.Times {
		s.page.Bean(requestMetrics, "name", phaseNames[phase], "request", name).Histogram(&r.Times[phase])
	}
	for version, count := range r.Versions {
		if count > 0 {
			s.page.Bean(requestMetrics, "name", "RequestsPerSec", "request", name, "version", strconv.Itoa(version)).Meter(count, "requests")
		}
	}
	for use, count := range r.Deprecated {
		s.page.Bean(requestMetrics, "name", "DeprecatedRequestsPerSec", "request", name, "version", strconv.Itoa(int(use.Version)),
			"clientSoftwareName", use.Software.Name, "clientSoftwareVersion", use.Software.Version).Meter(count, "requests")
	}
}

// idleness stands in for Kafka's two thread pools. Goroutines are limited only by
// the CPUs, so both measures are relative to those: the time outside of request
// handlers, and the CPU time that the process leaves unused.
func (s *scrape) idleness(busySeconds float64) {
	cpus := float64(runtime.GOMAXPROCS(0))
	busy := time.Duration(busySeconds / cpus * float64(time.Second))
	s.handlerIdle += max(0, s.now.Sub(s.previous)-max(0, busy-s.handlerBusy))
	s.handlerBusy = busy
	s.page.Bean("kafka.server:type=KafkaRequestHandlerPool,name=RequestHandlerAvgIdlePercent").TimeMeter(s.handlerIdle, "percent")
	used := s.rate("cpu", cpuTime().Microseconds()) / 1e6 / cpus
	s.page.Bean("kafka.network:type=SocketServer,name=NetworkProcessorAvgIdlePercent").Float("Value", max(0, 1-used))
}

// purgatories are the requests that wait in each of Kafka's purgatories.
var purgatories = []struct {
	name string
	apis []kmsg.Key
}{
	{"AlterAcls", []kmsg.Key{kmsg.CreateACLs, kmsg.DeleteACLs}},
	{"DeleteRecords", []kmsg.Key{kmsg.DeleteRecords}},
	{"ElectLeader", []kmsg.Key{kmsg.ElectLeaders}},
	{"Fetch", []kmsg.Key{kmsg.Fetch}},
	{"Produce", []kmsg.Key{kmsg.Produce}},
	{"Rebalance", []kmsg.Key{kmsg.JoinGroup, kmsg.SyncGroup}},
	{"RemoteFetch", nil}, // remote fetches wait with the others
	{"topic", []kmsg.Key{kmsg.CreateTopics, kmsg.CreatePartitions, kmsg.DeleteTopics}},
}

func (s *scrape) purgatory(name string, size int) {
	for _, metric := range []string{"PurgatorySize", "NumDelayedOperations"} {
		s.page.Bean("kafka.server:type=DelayedOperationPurgatory", "name", metric, "delayedOperation", name).Gauge(int64(size))
	}
}

func (s *scrape) connections() {
	const channel, sockets = "kafka.network:type=RequestChannel", "kafka.server:type=socket-server-metrics"
	all := s.Server.Stats()
	s.gauge(channel, "RequestQueueSize", all.WaitingForMemory)
	s.gauge(channel, "ResponseQueueSize", all.QueuedResponses)

	for _, p := range purgatories {
		size := 0
		for _, key := range p.apis {
			size += all.Parked[key]
		}
		s.purgatory(p.name, size)
	}

	for _, name := range slices.Sorted(maps.Keys(all.Listeners)) {
		l, open := all.Listeners[name], 0
		for software, count := range l.Software {
			open += count
			s.page.Bean(sockets, "clientSoftwareName", software.Name, "clientSoftwareVersion", software.Version,
				"listener", name, "networkProcessor", "0").Int("connections", int64(count))
		}

		b := s.page.Bean(sockets, "listener", name, "networkProcessor", "0").Float("connection-count", float64(open))
		b.Float("connection-creation-total", float64(l.Accepted)).Float("connection-creation-rate", s.rate("accepted "+name, l.Accepted))
		b.Float("connection-close-total", float64(l.Closed)).Float("connection-close-rate", s.rate("closed "+name, l.Closed))

		count := func(metric string, n int64) {
			b.Float(metric+"-total", float64(n)).Float(metric+"-rate", s.rate(metric+" "+name, n))
		}
		logins := s.Security.Listener(name).Stats()
		count("successful-authentication", logins.Successful)
		count("failed-authentication", logins.Failed)
		count("successful-reauthentication", logins.SuccessfulReauth)
		count("failed-reauthentication", logins.FailedReauth)
		s.page.Bean("kafka.network:type=Acceptor,name=AcceptorBlockedPercent", "listener", name).TimeMeter(l.Blocked, "blocked time")
	}
}

// clientFailures has no labels: barnabas clients names who fails.
func (s *scrape) clientFailures() {
	s.out.Counter("barnabas_failed_logins_total", "Failed TLS handshakes, and failed logins with SASL or at the schema registry.").Sample(float64(s.Clients.FailedLogins()))
	s.out.Counter("barnabas_rejected_records_total", "Produced records that were rejected with an error that a retry does not cure.").
		Sample(float64(s.Clients.RejectedRecords()))
}
