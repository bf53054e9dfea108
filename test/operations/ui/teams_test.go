//go:build interop

package ui

import (
	"fmt"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAMemberSeesTheTeamAndAnOutsideConsumerItsContact(t *testing.T) {
	t.Parallel()
	zookeeper := real.StartKeeper(t).Addr
	start := func(id int, sasl string) *real.BarnabasBroker {
		return real.Barnabas(t, id, brokerProperties(1, "zookeeper.connect="+zookeeper, "super.users=User:ANONYMOUS;User:admin",
			"listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+sasl, "sasl.enabled.mechanisms=PLAIN", plainUsers)...)
	}
	sasl := "127.0.0.1:" + real.FreePort(t)
	broker, follower := start(1, sasl), start(2, "127.0.0.1:"+real.FreePort(t))
	awaitBrokers(t, broker.Addr, 2)

	operator := fixture.UserOf(t, broker.Addr)
	operator.Run("topics create shop.orders --replica-assignment 1:2,1:2,1:2 --config retention.bytes=1073741824")
	operator.Run("topics create bank.cards --partitions 2")
	operator.Run("configs alter --broker-defaults --add-config team.shop.prefixes=shop.,team.shop.contact=" + markup + "shop-oncall@example.com," +
		"team.shop.max.total.partitions=10,team.shop.max.total.bytes=107374182400,team.bank.prefixes=bank.,team.bank.max.total.partitions=1")
	operator.Run("acls add --allow-principal User:alice --operation Read --operation DescribeConfigs --topic shop. --group shop. --resource-pattern-type prefixed")
	operator.Run("acls add --allow-principal User:reader --operation Read --topic shop.orders")
	must(t, connect(t, broker.Addr, kgo.ClientID("checkout")).ProduceSync(t.Context(), &kgo.Record{Topic: "shop.orders", Value: []byte("first order")}).FirstErr())

	ui := startUI(t, sasl, "--login", "--command-config", fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN"))
	browse(t, "teams.js", "UI="+urlOf(ui), fmt.Sprint("FOLLOWER_PID=", follower.PID()))
	fixture.Lacks(t, broker.Output()+follower.Output(), "authorization denied")
}
