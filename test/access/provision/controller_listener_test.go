//go:build interop

package provision

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

// controllerListener is one of the two that a node has while they change.
type controllerListener struct {
	name, protocol string
	password       string   // of SCRAM
	addresses      []string // of the nodes, in their order
}

func newControllerListener(t *testing.T, name, password string) controllerListener {
	l := controllerListener{name: name, protocol: "SASL_PLAINTEXT", password: password}
	for range 3 {
		l.addresses = append(l.addresses, "127.0.0.1:"+real.FreePort(t))
	}
	return l
}

// controllerProperties returns those of a node that serves these listeners, and dials the first.
func controllerProperties(n *fixture.Node, listeners ...controllerListener) []string {
	properties := []string{"sasl.mechanism.controller.protocol=SCRAM-SHA-256"}
	var names, bound, protocols, voters []string
	for _, l := range listeners {
		names = append(names, l.name)
		bound = append(bound, l.name+"://"+l.addresses[n.ID-1])
		protocols = append(protocols, l.name+":"+l.protocol)
		if l.password != "" {
			prefix := "listener.name." + strings.ToLower(l.name)
			properties = append(properties, prefix+".sasl.enabled.mechanisms=SCRAM-SHA-256",
				prefix+".scram-sha-256.sasl.jaas.config="+fmt.Sprintf(scramLogin, "node-"+l.name, l.password))
		}
	}
	for i, address := range listeners[0].addresses {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, address))
	}
	return append(properties,
		"controller.listener.names="+strings.Join(names, ","),
		"listeners=PLAINTEXT://"+n.Addr+","+strings.Join(bound, ","),
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,"+strings.Join(protocols, ","),
		"controller.quorum.voters="+strings.Join(voters, ","))
}

// The steps are those of "Changing the controller listener" in docs/operate/scaling/quorum.md.
func TestARunningQuorumMovesToASecureListener(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3, quick)
	common := slices.Clone(c.Node(1).Properties)
	c.Run("topics create --topic orders --partitions 3 --replication-factor 3 --config min.insync.replicas=2")
	writes := load.Start(t, "orders", 3, strings.Split(c.Bootstrap, ","))
	old := controllerListener{name: "CONTROLLER", protocol: "PLAINTEXT"}
	for _, n := range c.Nodes {
		old.addresses = append(old.addresses, n.Controller)
	}
	changes := []controllerListener{newControllerListener(t, "SECURE", "first")}
	if load.EveryVariant() {
		changes = append(changes, newControllerListener(t, "RENEWED", "second"))
	}
	for _, next := range changes {
		for _, step := range [][]controllerListener{{old, next}, {next, old}, {next}} {
			for _, n := range c.Nodes {
				n.Stop()
				n.Properties = slices.Concat(common, controllerProperties(n, step...))
				c.Start(n)
			}
			writes.More(100)
		}
		old = next
	}
	writes.Finish()
	c.Run("topics create --topic afterwards --replication-factor 3")
	c.Await("status", "The cluster is healthy: 3 brokers")
	fixture.Contains(t, c.Run("metadata-quorum describe --status"), old.addresses...)
}
