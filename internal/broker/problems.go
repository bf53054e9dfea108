package broker

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"maps"

	"barnabas/internal/backup"
	"barnabas/internal/cluster/balancer"
	"barnabas/internal/diagnosis"
	"barnabas/internal/java/keystore"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/security"
	"barnabas/internal/security/zkauth"
)

// ReportProblems adds a subsystem's problems to those that this broker reports. name completes
// the sentence "broker 1 could not check ...", as in "the backup". Any step of startup may call
// it, once the source is safe to call.
func (b *Broker) ReportProblems(name string, source problem.Source) { b.problems.Add(name, source) }

// attachProblems registers the commands that list the problems.
func (b *Broker) attachProblems(moves *balancer.Service, backups *backup.Service) {
	if b.backupSettings == nil {
		backups = nil // it only restores
	}
	pool := b.peers.NewPool("diagnosis")
	b.onClose("diagnosis connections", func() error { pool.Close(); return nil })
	fixed := b.fixedCertificates()
	b.attachStores()
	b.problems.Attach(diagnosis.Broker{
		ID: b.info.ID, Config: b.config, Metadata: b.metadata, Replicas: b.replicas, Storage: b.storage, Dirs: b.api.Explainer,
		ZooKeeper: b.api.ZooKeeper, Controller: b.controller, Quorum: b.quorum(), Commands: b.api.Commands, WallClock: b.now,
		Release: b.release, Balancer: moves, Health: b.health, Peers: b.peers, Pool: pool,
		Mirrors: b.mirrors, Voters: b.voters, Clock: b.clock, Backup: backups,
		ControllerEpoch: b.controller.Epoch, Losses: b.member.Losses(),
		Authorizer: b.authorizer, ReadsGroups: b.security.ReadsGroups, TopicsWhere: b.configs.TopicsWhere,
		LongGroupKeys: b.groupConfigs.LongKeys,
		Certificates: func() map[string][]*x509.Certificate {
			byListener := b.security.Certificates()
			if b.voters != nil {
				maps.Copy(byListener, b.voters.Certificates())
			}
			all := maps.Clone(fixed)
			for name, certificates := range byListener {
				all["listener "+name] = certificates
			}
			return all
		},
	})
}

// fixedCertificates returns those that the broker reads only at startup, by what uses them. The
// steps that use the files have reported any error in them.
func (b *Broker) fixedCertificates() map[string][]*x509.Certificate {
	c := b.config.Load()
	fixed := map[string][]*x509.Certificate{}
	add := func(use string, secure *tls.Config) {
		if secure != nil {
			fixed[use] = security.NeededCertificates(secure.Certificates, nil, false)
		}
	}
	if !c.EmbeddedKeeper() {
		secure, _ := security.ZooKeeperTLS(c)
		add("the ZooKeeper client", secure)
	} else if c.String("keeper.ssl.listen") != "" && !c.BrokerOnly() {
		_, secure, _ := zkauth.Embedded(c)
		add("keeper.ssl.listen", secure)
	}
	if chain := c.String("schema.registry.tls.cert.file"); chain != "" && b.registry != nil {
		key := cmp.Or(c.String("schema.registry.tls.key.file"), chain)
		if pair, err := keystore.LoadPEM(chain, key); err == nil {
			add("the schema registry", &tls.Config{Certificates: []tls.Certificate{pair}})
		}
	}
	return fixed
}
