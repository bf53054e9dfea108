package metrics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime/debug"
	"sync/atomic"
	"time"

	"barnabas/internal/backup"
	"barnabas/internal/cluster/authorizer"
	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/cluster/health"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/cluster/voters"
	"barnabas/internal/config"
	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/group"
	"barnabas/internal/coordinator/share"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/diagnosis"
	"barnabas/internal/interbroker"
	"barnabas/internal/metrics/exposition"
	"barnabas/internal/mirror"
	"barnabas/internal/protocol/recordage"
	"barnabas/internal/registry"
	"barnabas/internal/registry/validation"
	"barnabas/internal/replica"
	"barnabas/internal/replica/delivery"
	"barnabas/internal/security"
	"barnabas/internal/security/quota"
	"barnabas/internal/server"
	"barnabas/internal/service/clients"
	"barnabas/internal/service/fetchsession"
	"barnabas/internal/service/lag"
	"barnabas/internal/storage"
	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/tier"
	"barnabas/internal/zk/zookeeper"
)

// State is the stage of a broker's life, with the values of Kafka's BrokerState.
type State int32

// The states.
const (
	Starting                  State = 1
	Recovery                  State = 2
	Running                   State = 3
	PendingControlledShutdown State = 6
	ShuttingDown              State = 7
)

// Sources are the components of a running broker.
type Sources struct {
	ID           int32
	ClusterID    string
	Config       *config.Dynamic
	Metadata     *metadata.Cache
	Replicas     *replica.Manager
	Storage      *storage.Manager
	Tier         *tier.Manager
	Groups       *coordinator.Runtime[*group.Machine]
	Transactions *coordinator.Runtime[*txn.Machine]
	ShareStates  *coordinator.Runtime[*share.Machine]
	Delivery     *delivery.Manager
	Lag          *lag.Tracker
	Fetches      *fetchsession.Cache
	Quotas       *quota.Manager
	Authorizer   *authorizer.Authorizer // nil if none is configured

	Server     *server.Server
	Clients    *clients.Table
	Send       recordage.Sender // to any broker, including this one
	Controller *controller.Controller
	ZooKeeper  *zookeeper.Client
	Configs    *dynconfig.Watcher
	Security   *security.Manager
	Peers      *interbroker.Client
	Admission  *admission.Controller
	Health     *health.Monitor
	Mirrors    *mirror.Service
	Problems   *diagnosis.Service
	Backup     *backup.Service    // nil if there is none
	Registry   *registry.Registry // nil if there is none
	Validator  *validation.Validator
	Registered func() bool
}

// Service is the HTTP endpoints of a broker; it may have none.
type Service struct {
	log       *slog.Logger
	started   time.Time
	release   string
	endpoints []*endpoint
	voters    *voters.Service // nil with Apache ZooKeeper

	state   atomic.Int32
	sources atomic.Pointer[Sources] // nil unless attached

	turn       semaphore.Semaphore // see the package comment
	collector  *collector          // nil unless attached
	compressor compressor
}

// New reads the configuration and the rule files. It opens no port, so it also
// serves to validate them.
func New(c *config.Broker, log *slog.Logger) (*Service, error) {
	s := &Service{log: log, started: time.Now(), turn: semaphore.New(1)}
	s.SetState(Starting)
	settings, err := readSettings(c, log)
	if err != nil {
		return nil, err
	}
	for _, setting := range settings {
		e, err := newEndpoint(s, setting)
		if err != nil {
			return nil, err
		}
		e.access, err = readAccess(&e.rules.HTTPServer, c.JVM(), log)
		if err := cmp.Or(e.rules.Misplaced, err); err != nil {
			log.Error("metrics port stays closed: cannot enforce the rule file's httpServer settings", "address", e.address, "file", e.ruleFile, "err", err)
			continue
		}
		s.endpoints = append(s.endpoints, e)
	}
	return s, nil
}

// Enabled reports whether there is an endpoint.
func (s *Service) Enabled() bool { return len(s.endpoints) > 0 }

// Ports returns the number of endpoints.
func (s *Service) Ports() int { return len(s.endpoints) }

// Start opens the ports. Close must be called, even after an error.
func (s *Service) Start(listen func(network, address string) (net.Listener, error), limits *admission.Controller) error {
	for _, e := range s.endpoints {
		socket, err := listen("tcp", e.address)
		if err != nil {
			return fmt.Errorf("%s: %w", e.origin, err)
		}
		s.log.Info("serving metrics over HTTP; JMX over RMI is not served", "address", socket.Addr().String(),
			"rule_file", e.ruleFile, "naming", fmt.Sprintf("%d.x", e.naming), "tls", e.access.tls != nil, "authentication", e.access.login != nil)
		e.serve(socket, limits)
	}
	return nil
}

// Close closes the ports and their connections.
func (s *Service) Close() {
	for _, e := range s.endpoints {
		if e.http != nil {
			e.http.Close(0)
		}
	}
}

// SetState reports the progress of startup and shutdown.
func (s *Service) SetState(state State) { s.state.Store(int32(state)) }

// Attach begins to read the components, and sets the state to Running.
func (s *Service) Attach(sources *Sources) {
	s.turn.Take()
	defer s.turn.Release()
	s.collector = newCollector(sources, s.started)
	s.sources.Store(sources)
	s.SetState(Running)
}

// Detach undoes Attach, so that the components can be closed. It waits for a
// scrape in progress.
func (s *Service) Detach() {
	s.SetState(ShuttingDown)
	s.sources.Store(nil)
	s.turn.Take()
	defer s.turn.Release()
	s.collector.offsets.Close()
	s.collector = nil
}

// scrape writes an endpoint's page to out, which must not block.
func (s *Service) scrape(ctx context.Context, e *endpoint, out io.Writer, compress bool) error {
	if err := s.turn.Acquire(ctx); err != nil {
		return err
	}
	defer s.turn.Release()

	if !compress {
		return s.writePage(e, out)
	}
	compressed := s.compressor.to(out)
	return errors.Join(s.writePage(e, compressed), compressed.Close())
}

func (s *Service) writePage(e *endpoint, out io.Writer) error {
	e.reloadRules()
	sc := scrape{collector: s.collector, page: e.page, out: exposition.NewWriter(out), now: time.Now()}
	e.page.Begin(sc.now)
	sc.gauge(kafkaServer, "BrokerState", int(s.state.Load()))
	sc.process()
	sc.release(s.release)
	sc.embedded(s.voters)
	if s.collector != nil {
		sc.collect()
	}
	e.page.End(sc.out)
	if s.collector != nil && !e.warm {
		e.warm = true
		// The first matching of the rules leaves far more garbage than an idle broker's heap has.
		debug.FreeOSMemory()
	}
	sc.out.Gauge("jmx_scrape_duration_seconds", "Time that this scrape took.").Sample(time.Since(sc.now).Seconds())
	sc.out.Gauge("jmx_scrape_error", "1 if a component did not respond in time, so that its series are missing.").Sample(float64(oneIf(sc.incomplete)))
	sc.out.Counter("jmx_config_reload_success_total", "Successful reloads of the rule file.").Sample(float64(e.reloads))
	sc.out.Counter("jmx_config_reload_failure_total", "Failed reloads of the rule file.").Sample(float64(e.failedReloads))
	return sc.out.Flush()
}
