//go:build interop

package quorum

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// kerberosQuorum is three nodes whose controller listener uses Kerberos, with a topic on all of them.
type kerberosQuorum struct {
	*fixture.Cluster
	kdc    *real.KDC
	keytab string
}

func startKerberosQuorum(t *testing.T) kerberosQuorum {
	q := kerberosQuorum{kdc: real.StartKDC(t)}
	q.keytab = q.kdc.Keytab(t, "kafka/localhost")
	t.Setenv("KRB5_CONFIG", q.kdc.Config)

	// With this interval, the settings are reloaded before any connection of a failover.
	q.Cluster = fixture.Start(t, 3, fixture.With("certificate.reload.interval.ms=200",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=GSSAPI", "sasl.mechanism.controller.protocol=GSSAPI", "sasl.kerberos.service.name=kafka",
		fmt.Sprintf("listener.name.controller.gssapi.sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required "+
			`useKeyTab=true storeKey=true keyTab=%q principal="kafka/localhost";`, q.keytab)))
	q.CreateTopicOn("t", []int32{1, 2, 3}, "min.insync.replicas=2")
	q.Produce("t", "a=1")
	return q
}

// failOver kills the quorum's leader, which it returns, and writes to the others.
func (q kerberosQuorum) failOver(t *testing.T) *fixture.Node {
	leader := q.Node(real.QuorumLeader(t, q.Node(1).QuorumNode, q.Node(2).QuorumNode, q.Node(3).QuorumNode).ID)
	leader.Kill()

	survivors := q.Via(slices.DeleteFunc(slices.Clone(q.Nodes), func(n *fixture.Node) bool { return n == leader })...)
	survivors.Produce("t", "b=2")
	fixture.Equal(t, survivors.Read("t", 0), "0:a=1", "1:b=2")
	return leader
}

//tier:release runs a cluster for a rarer case
func TestAFailoverNeedsNoKDC(t *testing.T) {
	q := startKerberosQuorum(t)
	q.kdc.Kill()
	killed := q.failOver(t)

	// Tickets are only in memory, so this node says why it cannot return.
	killed.Launch(t)
	killed.UntilRunning(time.Minute, "the cause", func() bool { return strings.Contains(killed.Output(), "Kerberos login failed") })
}

//tier:release runs a cluster for a rarer case
func TestAFailoverReplacesTicketsAfterAChangeOfKeys(t *testing.T) {
	q := startKerberosQuorum(t)
	fixture.Check(t, os.Rename(q.kdc.Keytab(t, "kafka/localhost"), q.keytab))
	q.failOver(t)
}
