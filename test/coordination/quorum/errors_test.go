//go:build interop

package quorum

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"barnabas/test/support/real"
)

func TestMisconfiguredNodesFailAndChangeNothing(t *testing.T) {
	t.Parallel()
	nodes := real.NewQuorum(t, 3)
	rejected := func(n *node, want ...string) {
		t.Helper()
		before := files(n.Dir)
		n.Launch(t)
		if code := n.Wait(timeout); code != 1 {
			t.Errorf("node %d exited with %d", n.ID, code)
		}
		contains(t, n.Output(), want...)
		if after := files(n.Dir); after != before {
			t.Errorf("the files of node %d changed from\n%sto\n%s", n.ID, before, after)
		}
	}
	nodes[0].Launch(t)
	nodes[1].Launch(t)
	wrong := *nodes[2]
	wrong.Voters += ",4@127.0.0.1:" + real.FreePort(t)
	rejected(&wrong, "wrong voter list", "is 1, 2, 3")
	real.StartNodes(t, nodes[2])
	for _, n := range nodes {
		n.AwaitInSync(t)
	}
	createTopic(t, nodes, "kept", 1, 3)

	twin := real.NewQuorumNode(t, 2, "127.0.0.1")
	twin.Voters = nodes[0].Voters
	rejected(twin, "duplicate node id", nodes[1].Controller)

	stranger := real.NewQuorumNode(t, 4, "127.0.0.1")
	real.ListEachOther(stranger)
	real.StartNodes(t, stranger)
	stranger.Stop()
	stranger.Voters = nodes[0].Voters
	rejected(stranger, "belongs to another cluster")
	stranger.Roles = "broker"
	rejected(stranger, "the log directories belong to cluster")

	formatted := real.NewQuorumNode(t, 5, "127.0.0.1")
	formatted.Voters = nodes[0].Voters
	must(t, os.MkdirAll(formatted.Dir, 0o755))
	must(t, os.WriteFile(filepath.Join(formatted.Dir, "bootstrap.checkpoint"), []byte("x"), 0o644))
	rejected(formatted, "holds KRaft data")

	awaitVoters(t, nodes[0], "1 2 3")
	contains(t, run(t, "topics --list --bootstrap-server "+nodes[1].Addr), "kept")
}

func TestControllerListenerAdmitsOnlySuperUsers(t *testing.T) {
	t.Parallel()
	pem := real.PEM(t)
	const module = "org.apache.kafka.common.security."
	login := func(mechanism, kind, user, password string) string {
		return fmt.Sprintf(`listener.name.controller.%s.sasl.jaas.config=%s%sLoginModule required username=%q password=%q user_node="secret" user_alice="a";`,
			mechanism, module, kind, user, password)
	}
	protocol := func(name string) string {
		return "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:" + name
	}
	stores := []string{"ssl.keystore.type=PEM", "ssl.truststore.type=PEM", "ssl.keystore.location=" + pem.Server, "ssl.truststore.location=" + pem.Authority}
	for name, c := range map[string]struct {
		properties []string
		intruders  map[string]string // a property of a node that must not join, and its error
	}{
		"PLAIN": {
			[]string{protocol("SASL_PLAINTEXT"), "sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.controller.protocol=PLAIN", login("plain", "plain.Plain", "node", "secret")},
			map[string]string{
				protocol("PLAINTEXT"):                          "requires SASL authentication",
				login("plain", "plain.Plain", "node", "wrong"): "Invalid username or password",
				login("plain", "plain.Plain", "alice", "a"):    "User:alice is not in super.users",
			},
		},
		"SCRAM over TLS": {
			append([]string{protocol("SASL_SSL"), "sasl.enabled.mechanisms=SCRAM-SHA-256", "sasl.mechanism.controller.protocol=SCRAM-SHA-256",
				login("scram-sha-256", "scram.Scram", "node", "secret")}, stores...),
			map[string]string{login("scram-sha-256", "scram.Scram", "node", "wrong"): "invalid credentials"},
		},
		"certificates": {
			append([]string{protocol("SSL"), "ssl.client.auth=required"}, stores...),
			map[string]string{"ssl.keystore.location=" + pem.Client: "User:CN=client is not in super.users", protocol("PLAINTEXT"): "uses TLS"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			properties := append(c.properties, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
				"allow.everyone.if.no.acl.found=true", "super.users=User:node;User:CN=server", "keeper.listen=")
			nodes := real.NewQuorum(t, 3, properties...)
			broker := real.NewQuorumNode(t, 4, "127.0.0.1", properties...)
			broker.Roles, broker.Voters = "broker", nodes[0].Voters
			real.StartNodes(t, append(nodes, broker)...)
			for property, want := range c.intruders {
				for _, roles := range []string{"broker", "controller"} {
					n := real.NewQuorumNode(t, 5, "127.0.0.1", append(slices.Clone(properties), property)...)
					n.Roles, n.Voters = roles, nodes[0].Voters
					n.Launch(t)
					n.AwaitPage(t, "/readyz", want)
					if n.Kill(); files(n.Dir) != "" {
						t.Errorf("%s: the node has written %s", property, files(n.Dir))
					}
				}
			}
			contains(t, run(t, "metadata-quorum describe --status --bootstrap-server "+broker.Addr), "CurrentObservers:       []")
		})
	}
}

func TestUnauthenticatedControllerListenerBesideAnAuthorizerMustBeAllowed(t *testing.T) {
	t.Parallel()
	n := real.NewQuorum(t, 3, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:admin", "keeper.listen=")[0]
	for _, command := range []string{"check-config ", "start "} {
		contains(t, fail(t, command+n.File(t)+" --override controller.listener.allow.unauthenticated=false"),
			"CONTROLLER has no authentication", "controller.listener.allow.unauthenticated=true", "#changing-the-controller-listener")
	}

	const warning = "User:ANONYMOUS is not in super.users"
	contains(t, run(t, "check-config "+n.File(t)), warning, "voters:     "+n.Voters)
	n.Launch(t)
	n.AwaitPage(t, "/readyz", "waiting for node 2")
	contains(t, fail(t, "metadata-quorum describe --status --bootstrap-controller "+n.Controller), "not in super.users")
	contains(t, n.Output(), warning)
}
