package diagnosis

import (
	"context"
	"crypto/x509"
	"time"

	"barnabas/internal/backup"
	"barnabas/internal/cluster/authorizer"
	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/balancer"
	"barnabas/internal/cluster/health"
	"barnabas/internal/cluster/loss"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/cluster/retention"
	"barnabas/internal/cluster/voters"
	"barnabas/internal/config"
	"barnabas/internal/interbroker"
	"barnabas/internal/mirror"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/zk/jute"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Broker is the components that this package's own sources read.
type Broker struct {
	Release    string // such as "0.12.0"
	ID         int32
	Config     *config.Dynamic
	Metadata   *metadata.Cache
	Replicas   *replica.Manager
	Storage    *storage.Manager
	Dirs       LogDirs
	ZooKeeper  ZooKeeper
	Controller Controller
	Quorum     Quorum           // nil without process.roles
	Commands   command.Handlers // Attach adds those of this package

	Authorizer *authorizer.Authorizer // nil if none is configured
	// ReadsGroups reports whether the ACLs for groups bind this broker's OAuth logins.
	ReadsGroups func() bool
	// TopicsWhere returns the topics whose stored overrides match, among those that this broker follows.
	TopicsWhere func(match func(overrides map[string]string) bool) []string
	// LongGroupKeys returns, by group, the keys of the configs that no response can carry.
	LongGroupKeys func() map[string][]string

	Balancer *balancer.Service
	Clock    *retention.Clock
	Health   *health.Monitor
	Losses   *loss.Ledger
	Peers    *interbroker.Client
	Pool     *interbroker.Pool
	Mirrors  *mirror.Service
	Voters   *voters.Service // nil with Apache ZooKeeper
	Backup   *backup.Service // nil if there is none
	// WallClock is the clock of retention.
	WallClock func() time.Time
	// ControllerEpoch returns 0 unless this broker is the controller.
	ControllerEpoch func() int32
	// Certificates returns those that handshakes need, by what uses them, such as "listener SSL".
	Certificates func() map[string][]*x509.Certificate
}

// LogDirs describes the damage in a log directory.
type LogDirs interface {
	Integrity(dir string) wire.Integrity
}

// ZooKeeper is a read-only view of the broker's client.
type ZooKeeper interface {
	Connected() bool
	Get(ctx context.Context, path string) ([]byte, jute.Stat, error)
	Children(ctx context.Context, path string) ([]string, error)
}

// Controller is this broker's own controller.
type Controller interface {
	IsActive() bool
}

// Quorum responds to requests about the voters.
type Quorum interface {
	Respond(context.Context, kmsg.Request) kmsg.Response
}

func (b *Broker) addSources(s *Service) {
	s.Add("its connection to ZooKeeper", b.checkZooKeeper)
	s.Add("its partitions", b.checkLedPartitions)
	s.Add("its disks", b.checkDisks)
	s.Add("its damaged logs", b.checkDamage)
	s.Add("its topic ids", b.checkTopicIDs)
	s.Add("the deletions that Kafka has missed", b.checkMissedDeletions)
	s.add(&source{name: "its kept files", check: b.checkKeptFiles, lasts: b.keptFilesLast})
	s.Add("retention and compaction", b.checkCleanup)
	s.Add("its internal topics", b.checkInternalTopics)
	s.Add("its clock", b.checkClock)
	s.Add("its inter-broker protocol", b.checkProtocol)
	s.Add("its defaults", b.checkDefaults)
	s.Add("its security", b.checkSecurity)
	s.Add("the ACLs for groups", b.checkGroupDenies)
	s.Add("the length of configs and ACLs", b.checkLongValues)
	s.Add("schema validation", b.checkValidation)
	s.Add("the support for teams", b.checkTeamSupport)
	s.Add("the topics of teams", b.checkTeamTopics)

	s.Add("the cluster", b.onController(b.checkCluster))
	s.Add("the quorum", b.onController(b.checkQuorum))
	s.Add("the advertised addresses", b.onController(b.checkAddresses))
	s.Add("the releases", b.onController(b.releaseSource()))
	s.Add("what the brokers fsync", b.onController(b.fsyncSource()))
	s.Add("the backup", b.onController(b.checkBackup))
	s.Add("the links", b.onController(b.checkLinks))
	s.Add("the totals of teams", b.onController(b.checkTeamTotals))
}

func (b *Broker) onController(check problem.Source) problem.Source {
	return func(ctx context.Context) ([]problem.Problem, error) {
		if !b.Controller.IsActive() {
			return nil, nil
		}
		return check(ctx)
	}
}

// brokers returns the registered brokers, without partitions.
func (b *Broker) brokers() *balance.Cluster {
	view := b.Metadata.Cluster()
	c := &balance.Cluster{Controller: view.ControllerID}
	for _, broker := range view.Brokers {
		live := balance.Broker{ID: broker.ID, Alive: true}
		if broker.Rack != nil {
			live.Rack = *broker.Rack
		}
		c.Brokers = append(c.Brokers, live)
	}
	return c
}

// batchSize is about how many partitions a check copies at once. The history checks every ten seconds, and
// copies of all partitions would be most of what an idle broker allocates.
const batchSize = 256

// inBatches fills c with the partitions that keep accepts, a few whole topics at a time, and calls check for each batch.
// The last batch may be empty. What check changes in c.Brokers stays for the later ones.
func inBatches(c *balance.Cluster, topics []*metadata.Topic, keep func(*metadata.Partition) bool, check func()) {
	for _, t := range topics {
		for _, p := range t.Partitions {
			if len(p.Replicas) == 0 || !keep(p) {
				continue
			}
			partition := balance.Partition{
				Topic: t.Name, Partition: p.Index,
				Replicas: p.Replicas, ISR: p.ISR, Offline: p.Offline, Leader: p.Leader,
			}
			if !c.Alive(p.Leader) {
				partition.Leader = metadata.NoLeader // as clients are told
			}
			c.Partitions = append(c.Partitions, partition)
		}

		if len(c.Partitions) >= batchSize {
			check()
			c.Partitions = c.Partitions[:0]
		}
	}
	check()
}
