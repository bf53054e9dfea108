//go:build interop

package api

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"barnabas/test/support/real"
)

// administrationProperties has a SASL listener, because delegation tokens need one.
func administrationProperties(plain, controller, sasl string) []string {
	return []string{
		fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s,SASL_PLAINTEXT://%s", plain, controller, sasl), "sasl.enabled.mechanisms=PLAIN",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="secret";`,
		"delegation.token.secret.key=key", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
		"auto.create.topics.enable=false", "group.initial.rebalance.delay.ms=0",
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "share.coordinator.state.topic.num.partitions=3",
	}
}

func administer(t *testing.T, product string, nodes int, plain, sasl string) {
	cmd := real.Java(t, "4.4.0", "testdata/Administration.java", product, fmt.Sprint(nodes), plain, sasl, t.TempDir())
	if stdout, stderr, err := real.Try(t, 10*time.Minute, cmd); err != nil {
		t.Errorf("Administration.java failed: %v\n%s%s", err, stdout, stderr)
	}
}

func administerQuorum(t *testing.T, n int) {
	nodes, sasl := real.NewQuorum(t, n), ""
	for _, node := range nodes {
		sasl = "127.0.0.1:" + real.FreePort(t)
		node.Properties = slices.Concat(administrationProperties(node.Addr, node.Controller, sasl), []string{
			fmt.Sprint("offsets.topic.replication.factor=", n), fmt.Sprint("transaction.state.log.replication.factor=", n), "transaction.state.log.min.isr=1"})
	}
	real.StartNodes(t, nodes...)
	administer(t, "barnabas", n, nodes[0].Addr, sasl)
}

func TestAdminCallsAndToolsOfKafka4(t *testing.T) {
	t.Parallel()
	administerQuorum(t, 1)
}
