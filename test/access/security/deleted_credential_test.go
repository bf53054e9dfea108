//go:build interop

package security

import (
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func deleteCredential(t *testing.T, admin fixture.User, user string, m kadm.ScramMechanism) {
	t.Helper()
	results := must(admin.Admin().AlterUserSCRAMs(admin.Context(), []kadm.DeleteSCRAM{{User: user, Mechanism: m}}, nil))
	fixture.Check(t, results.Error())
}

func TestDeletingTheLastCredentialThroughKafkasAPIRevokes(t *testing.T) {
	t.Parallel()
	zk := real.StartKeeper(t).Addr
	for _, user := range []string{"broker1", "broker2", "alice", "witness"} {
		addSCRAMUser(t, zk, user)
	}
	start := func(id int, user string) *real.BarnabasBroker {
		return real.Barnabas(t, id, slices.Concat(between(zk, "SCRAM-SHA-512"), []string{
			"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=" + passwordEntry(scramModule, user),
			"listener.name.sasl_plaintext.connections.max.reauth.ms=0",
		})...)
	}
	first := start(1, "broker1")
	start(2, "broker2")
	cluster := fixture.UserOf(t, first.Addr)
	admin := cluster.As(nil, kgo.SASL(mechanism("PLAIN", "admin", "of admin")))
	replicatesBothWays(t, admin, "orders")

	held := map[string]heldLogin{}
	for _, user := range []string{"broker1", "broker2", "alice", "witness"} {
		held[user] = heldLogin{t, cluster.As(nil, asUser(user)).Client()}
		fixture.Check(t, held[user].Ping(admin.Context()))
		real.Until(t, time.Minute, "the login of "+user, func() bool { return held[user].served(1, 2) == 2 })
	}
	consumer := real.Start(t, "kcat", real.Kcat(t, "-C", "-u", "-b", first.Addr, "-t", "orders", "-f", "read %s\\n",
		"-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=SCRAM-SHA-256",
		"-X", "sasl.username=alice", "-X", "sasl.password="+secretMark+"alice"))
	consumer.UntilRunning(time.Minute, "reads", func() bool { return strings.Contains(consumer.Output(), "read v") })

	// Brokers apply revocations in order, so the witness's shows that no earlier one is still to come.
	// Broker 1 is the controller, and needs its password to ask broker 2 whom that logs in as.
	deleteCredential(t, admin, "alice", kadm.ScramSha512)
	for _, user := range []string{"broker2", "broker1", "witness"} {
		deleteCredential(t, admin, user, kadm.ScramSha256)
		deleteCredential(t, admin, user, kadm.ScramSha512)
	}
	real.Until(t, time.Minute, "the witness loses its connections", func() bool { return held["witness"].served(1, 2) == 0 })
	for _, user := range []string{"alice", "broker1", "broker2"} {
		if n := held[user].served(1, 2); n != 2 {
			t.Errorf("brokers that serve %s = %d, want 2", user, n)
		}
	}

	deleteCredential(t, admin, "alice", kadm.ScramSha256)
	real.Until(t, time.Minute, "alice loses her connections", func() bool { return held["alice"].served(1, 2) == 0 })
	real.Until(t, time.Minute, "her consumer is disconnected", func() bool {
		return strings.Contains(consumer.Output(), "Disconnected") || strings.Contains(consumer.Output(), "brokers are down")
	})
}
