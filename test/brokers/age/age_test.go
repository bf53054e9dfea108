//go:build interop && soak

// Package age checks that a cluster does not grow with the things that were created in it and removed again.
package age

import (
	"fmt"
	"path/filepath"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestMain(m *testing.M) { real.Main(m) }

const (
	// The warm-up creates the internal topics, the connections between brokers, and each API's metrics.
	warmUpRounds = 2
	// Pools and the series of errors fill slowly, so a few rounds could all grow by chance.
	rounds        = 12
	namesPerRound = 6
)

var shortExpiries = fixture.With(
	"log.initial.task.delay.ms=0", "log.segment.delete.delay.ms=100", "log.retention.check.interval.ms=1000",
	"offsets.retention.check.interval.ms=1000",
	"transactional.id.expiration.ms=10000", "transaction.remove.expired.transaction.cleanup.interval.ms=1000",
	"producer.id.expiration.ms=10000", "producer.id.expiration.check.interval.ms=1000")

// startCluster opens a ZooKeeper port on node 1, through which the test lists the znodes.
func startCluster(t *testing.T, nodes int, properties ...string) *fixture.Secured {
	c := fixture.NewSecured(t, nodes, nil, shortExpiries, fixture.With(properties...),
		fixture.With(real.PatientPeers, "balance.disk.limit.percent=100"))
	c.ZooKeeper = "127.0.0.1:" + real.FreePort(t)
	c.Node(1).Properties = append(c.Node(1).Properties, "keeper.listen="+c.ZooKeeper)
	c.Start(c.Nodes...)
	return c
}

func TestNothingGrowsWithAge(t *testing.T) {
	primary := startCluster(t, 3, "mirror.cut.interval.ms=2000",
		"backup.encryption.secret=0123456789abcdef", "backup.storage.root="+t.TempDir())
	standby := startCluster(t, 1)
	primary.CreateTopic("lasting", 1)
	standby.Run("mirror create --name primary --topics .* --acls --consistent --source " + primary.Bootstrap +
		" --source-config " + filepath.Join(primary.Out, "admin.properties"))

	clusters := map[string]*fixture.Secured{"primary": primary, "standby": standby}
	var history []census
	for round := 1; round <= warmUpRounds+rounds; round++ {
		// The round's clients are closed with its subtest.
		if !t.Run(fmt.Sprint("round ", round), func(t *testing.T) { runRound(t, primary, standby, round) }) {
			return
		}
		if round >= warmUpRounds {
			history = append(history, takeSettledCensus(t, clusters, history))
		}
	}
	checkNoGrowth(t, history)
}
