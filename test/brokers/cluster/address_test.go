//go:build interop

package cluster

import (
	"fmt"
	"testing"
	"time"

	"barnabas/test/support/load"
	"barnabas/test/support/real"
	"barnabas/test/support/relay"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Broker 3 restarts while its name leads to broker 2, as when one pod has inherited the
// address of another. Then its replica is removed, which broker 2 must not take for an order.
func TestBrokerWhoseAddressLedToAnotherRejoins(t *testing.T) {
	t.Parallel()
	type broker struct {
		addr    string
		stop    func()
		restart func(testing.TB)
	}
	type starter func(t *testing.T, id int, zk string, properties ...string) broker
	current := func(t *testing.T, id int, zk string, properties ...string) broker {
		b := real.Barnabas(t, id, append(properties, "zookeeper.connect="+zk)...)
		return broker{b.Addr, func() { b.Stop() }, b.Launch}
	}
	kafka := func(t *testing.T, id int, zk string, properties ...string) broker {
		b := real.Kafka(t, "3.9.1", id, zk, properties...)
		return broker{b.Addr, func() { b.Stop() }, b.Launch}
	}
	cases := map[string][2]starter{"Barnabas": {nil, current}} // the controller, and the others
	if load.EveryVariant() {
		cases["Kafka"] = [2]starter{nil, kafka}
		cases["Kafka controller"] = [2]starter{kafka, current}
	}
	for title, start := range cases {
		t.Run(title, func(t *testing.T) {
			var internal [4]string
			var names [4]*relay.Relay // each stands for a DNS name
			for id := 1; id <= 3; id++ {
				internal[id] = "127.0.0.1:" + real.FreePort(t)
				names[id] = relay.Start(t, internal[id], relay.Options{})
			}
			properties := func(id int) []string {
				return []string{"listeners=PLAINTEXT://{addr},INTERNAL://" + internal[id],
					"advertised.listeners=PLAINTEXT://{addr},INTERNAL://" + names[id].Addr, "inter.broker.listener.name=INTERNAL",
					"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT"}
			}
			var zk, seed string
			if start[0] == nil {
				b := real.Barnabas(t, 1, properties(1)...)
				zk, seed = b.Keeper, b.Addr
			} else {
				zk = real.StartKeeper(t).Addr
				seed = start[0](t, 1, zk, properties(1)...).addr
			}
			start[1](t, 2, zk, properties(2)...)
			third := start[1](t, 3, zk, properties(3)...)
			admin := load.NewAdmin(t, []string{seed})
			load.CreateTopic(t, admin, "t", 1, []int32{2, 3}, nil)
			load.UntilInSync(t, admin, "t", 1, 2)
			records := load.Start(t, "t", 1, []string{seed})
			records.More(1000)

			third.stop()
			names[3].Redirect(internal[2])
			before := names[3].Connections()
			third.restart(t)
			real.Until(t, time.Minute, "connections to the wrong broker", func() bool { return names[3].Connections() >= before+8 })
			names[3].Redirect(internal[3])
			load.UntilInSync(t, admin, "t", 1, 2)

			var move kadm.AlterPartitionAssignmentsReq
			move.Assign("t", 0, []int32{2})
			if _, err := admin.AlterPartitionAssignments(t.Context(), move); err != nil {
				t.Fatal(err)
			}
			real.Until(t, time.Minute, "the move", func() bool { return fmt.Sprint(load.Describe(t, admin, "t")[0].Replicas) == "[2]" })
			records.More(100)
			records.Finish()
		})
	}
}
