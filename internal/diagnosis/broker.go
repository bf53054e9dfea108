package diagnosis

import (
	"context"
	"crypto/x509"

	"barnabas/internal/api"
	"barnabas/internal/backup"
	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/balancer"
	"barnabas/internal/cluster/health"
	"barnabas/internal/cluster/loss"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/cluster/retention"
	"barnabas/internal/cluster/voters"
	"barnabas/internal/interbroker"
	"barnabas/internal/mirror"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
)

// Broker is the components that this package's own sources read.
type Broker struct {
	Release  string // such as "0.5.0"
	API      *api.Broker
	Balancer *balancer.Service
	Clock    *retention.Clock
	Health   *health.Monitor
	Losses   *loss.Ledger
	Peers    *interbroker.Client
	Pool     *interbroker.Pool
	Mirrors  *mirror.Service
	Voters   *voters.Service // nil with Apache ZooKeeper
	Backup   *backup.Service // nil if there is none
	// ControllerEpoch returns 0 unless this broker is the controller.
	ControllerEpoch func() int32
	// Certificates returns those that handshakes need, by what uses them, such as "listener SSL".
	Certificates func() map[string][]*x509.Certificate
}

func (b *Broker) addSources(s *Service) {
	s.Add("its connection to ZooKeeper", b.checkZooKeeper)
	s.Add("its partitions", b.checkLedPartitions)
	s.Add("its disks", b.checkDisks)
	s.Add("its damaged logs", b.checkDamage)
	s.Add("its kept files", b.checkKeptFiles)
	s.Add("retention and compaction", b.checkCleanup)
	s.Add("its clock", b.checkClock)
	s.Add("its defaults", b.checkDefaults)
	s.Add("its security", b.checkSecurity)

	s.Add("the cluster", b.onController(b.checkCluster))
	s.Add("the quorum", b.onController(b.checkQuorum))
	s.Add("the releases", b.onController((&releases{b: b}).check))
	s.Add("the backup", b.onController(b.checkBackup))
	s.Add("the links", b.onController(b.checkLinks))
}

func (b *Broker) onController(check problem.Source) problem.Source {
	return func(ctx context.Context) ([]problem.Problem, error) {
		if !b.API.Controller.IsActive() {
			return nil, nil
		}
		return check(ctx)
	}
}

// brokers returns the registered brokers, without partitions.
func (b *Broker) brokers() *balance.Cluster {
	view := b.API.Metadata.Cluster()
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

// snapshot returns this broker's metadata, with the partitions that keep accepts.
func (b *Broker) snapshot(keep func(*metadata.Partition) bool) *balance.Cluster {
	c := b.brokers()
	for _, t := range b.API.Metadata.Topics() {
		for _, p := range t.Partitions {
			if len(p.Replicas) == 0 || !keep(p) {
				continue
			}
			partition := balance.Partition{
				TopicPartition: wire.TopicPartition{Topic: t.Name, Partition: p.Index},
				Replicas:       p.Replicas, ISR: p.ISR, Offline: p.Offline, Leader: p.Leader,
			}
			if !c.Alive(p.Leader) {
				partition.Leader = metadata.NoLeader // as clients are told
			}
			c.Partitions = append(c.Partitions, partition)
		}
	}
	return c
}
