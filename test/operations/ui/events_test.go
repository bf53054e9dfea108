//go:build interop

package ui

import (
	"fmt"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestEventsAreShownFilteredAndUndone(t *testing.T) {
	t.Parallel()
	sasl := map[int]string{}
	withLogins := func(t testing.TB, n *fixture.Node) {
		sasl[n.ID] = "127.0.0.1:" + real.FreePort(t)
		n.Properties = append(n.Properties, "sasl.enabled.mechanisms=PLAIN", plainUsers, authorizer, "super.users=User:ANONYMOUS;User:admin",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
			fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s,SASL_PLAINTEXT://%s", n.Addr, n.Controller, sasl[n.ID]),
			fmt.Sprintf("advertised.listeners=PLAINTEXT://%s,SASL_PLAINTEXT://%s", n.Addr, sasl[n.ID]))
	}
	c := fixture.Start(t, 3, withLogins, fixture.With("history.interval.ms=500", "balance.disk.limit.percent=100", "offsets.topic.num.partitions=1"))
	fillHistory(t, c.User, c.At(sasl[1]).As([]string{"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="reader" password="secret";`}))

	ui := startUI(t, sasl[1], "--login", "--allow-writes", "--command-config", fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN"))
	browse(t, "events.js", "UI="+urlOf(ui), "BARNABAS="+real.Binary(t), "BOOTSTRAP="+c.Bootstrap, fmt.Sprint("NODE_3_PID=", c.Node(3).PID()))
	for _, n := range c.Nodes {
		fixture.Lacks(t, n.Output(), "authorization denied")
	}
}

// fillHistory makes the changes that browser/events.js expects.
func fillHistory(t *testing.T, operator, outsider fixture.User) {
	operator.Run("configs alter --broker-defaults --add-config team.shop.prefixes=shop.,team.bank.prefixes=bank.")
	operator.Run("acls add --allow-principal User:alice --operation Read --operation DescribeConfigs --topic shop. --group shop. --resource-pattern-type prefixed")
	operator.Run("acls add --allow-principal User:reader --operation Read --operation AlterConfigs --topic shop.orders")
	operator.CreateTopic("shop.orders", 8, "retention.ms=259200000")
	operator.CreateTopic("bank.cards", 1)

	producer := operator.Client(kgo.ClientID("checkout"))
	var read kadm.Offsets
	for partition := range int32(8) {
		operator.Send(producer, "shop.orders", partition, "a=1", "b=2", "c=3", "d=4")
		read.AddOffset("shop.orders", partition, 3, -1)
	}
	operator.Eventually(func() error { return operator.SharedAdmin().CommitAllOffsets(t.Context(), "shop.billing", read) })
	operator.Run("groups reset-offsets shop.billing --topic shop.orders --to-offset 1 --execute")
	outsider.Run("configs set shop.orders retention.ms=2d --yes")
	operator.Run("configs set --broker 1 log.cleaner.backoff.ms=1001")
	operator.Run("share-groups reset-offsets --group shop.jobs --topic shop.orders --to-offset 2 --execute")

	operator.Send(producer, "bank.cards", 0, "a=1", "b=2")
	script := operator.Using(kgo.ClientID(markup))
	script.Commit("bank."+markup+"/..?#", "bank.cards", 0, 2)
	script.Commit("bank."+markup+"/..?#", "bank.cards", 0, 0)
	operator.Await("events", "Highest writes: shop.orders", "Highest lags: shop.billing", "back by 2 records")
}

//tier:release starts a browser for a few pages
func TestPagesSayThatTheHistoryIsOff(t *testing.T) {
	t.Parallel()
	browseWithoutHistory(t, fixture.Single(t, "history.enable=false"), "history.enable is false")
}

//tier:release starts Kafka and a browser
func TestPagesSayThatKafkaAndEarlierReleasesKeepNoHistory(t *testing.T) {
	t.Parallel()
	browseWithoutHistory(t, fixture.SharedKafka(t, "3.9.1"), "Apache Kafka keeps none")
	browseWithoutHistory(t, fixture.StartOn(t, fixture.Standalone, 1, fixture.OfRelease(real.PreviousRelease)), "releases before 0.14.0 keep none")
}

func browseWithoutHistory(t *testing.T, c *fixture.Cluster, reason string) {
	c.CreateTopic("clicks", 1)
	browse(t, "no-history.js", "UI="+urlOf(startUI(t, c.Bootstrap)), "REASON="+reason)
}
