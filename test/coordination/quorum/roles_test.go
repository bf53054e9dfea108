//go:build interop

package quorum

import (
	"net"
	"strings"
	"testing"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

//tier:release runs a cluster for a rarer case
func TestEveryBrokerCreatesTopicsWithTheDefaultsOfTheVoter(t *testing.T) {
	t.Parallel()
	voter := real.NewQuorum(t, 1, "num.partitions=5", "default.replication.factor=2", "delete.topic.enable=false")[0]
	voter.Roles = "controller"
	plain, own := real.NewQuorumNode(t, 2, "127.0.0.1"), real.NewQuorumNode(t, 3, "127.0.0.1", "num.partitions=4")
	for _, n := range []*node{plain, own} {
		n.Roles, n.Voters = "broker", voter.Voters
	}
	published := func(want bool) {
		real.Until(t, timeout, "the voter's defaults", func() bool {
			return strings.Contains(run(t, "zookeeper-shell "+voter.Keeper+" ls /"), "barnabas_topic_defaults") == want
		})
	}
	real.StartNodes(t, voter, plain, own)
	published(true)
	k := client(t, []*node{plain, own})
	create := func(via *node, name string, partitions int32, replicas int16) { // only one of them is the controller
		t.Helper()
		var got kmsg.CreateTopicsResponseTopic
		real.Until(t, timeout, "the creation of "+name, func() bool {
			req := kmsg.NewPtrCreateTopicsRequest()
			req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: -1, ReplicationFactor: -1}}
			req.ValidateOnly = true // can be repeated
			resp, err := req.RequestWith(t.Context(), k.Broker(via.ID))
			if err != nil {
				return false
			}
			got = resp.Topics[0]
			return got.ErrorCode != kerr.InvalidReplicationFactor.Code // until it knows the other broker
		})
		if got.ErrorCode != 0 || got.NumPartitions != partitions || got.ReplicationFactor != replicas {
			t.Errorf("%s: error %d, %d partitions, %d replicas", name, got.ErrorCode, got.NumPartitions, got.ReplicationFactor)
		}
	}
	create(plain, "from-the-voter", 5, 2)
	create(own, "partly-its-own", 4, 2)
	for _, n := range []*node{plain, own} {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "via-" + strings.ReplaceAll(n.Addr, ":", "-"), NumPartitions: 1, ReplicationFactor: -1}}
		_, _ = req.RequestWith(t.Context(), k.Broker(n.ID)) // may time out on a busy machine
		contains(t, run(t, "topics --describe --bootstrap-server "+n.Addr+" --topic "+req.Topics[0].Topic), "ReplicationFactor: 2")
	}
	deletion := "topics --delete --topic via-.* --bootstrap-server " + plain.Addr
	contains(t, fail(t, deletion), "disabled")
	voter.Stop()
	voter.Properties = nil
	real.StartNodes(t, voter)
	published(false)
	plain.AwaitInSync(t)
	create(plain, "without-defaults", 1, 1)
	run(t, deletion+" --if-exists")
}

// The pods of a StatefulSet share their roles and their voter list.
//
//tier:release runs a cluster for a rarer case
func TestNodesBeyondTheVoterListAreReadyBrokers(t *testing.T) {
	t.Parallel()
	nodes := real.NewQuorum(t, 3)
	plain, learner := real.NewQuorumNode(t, 4, "127.0.0.1"), real.NewQuorumNode(t, 5, "127.0.0.1")
	_, port, _ := net.SplitHostPort(plain.Controller)
	plain.Controller, plain.Voters, learner.Voters = ":"+port, nodes[0].Voters, nodes[0].Voters
	real.StartNodes(t, append(nodes, plain, learner)...)
	contains(t, plain.Output(), "does not list node.id 4, so this node is only a broker")
	awaitVoters(t, nodes[0], "1 2 3 | 5")
	createTopic(t, nodes, "on-all", 1, 5)
}

func TestSoleVoterWarnsOfAnExposedControllerListener(t *testing.T) {
	t.Parallel()
	const warning = "whoever reaches its port can read and change all metadata"
	n := real.NewQuorum(t, 1)[0]
	if out := run(t, "check-config "+n.File(t)); strings.Contains(out, warning) {
		t.Errorf("on loopback:\n%s", out)
	}
	n.Properties = []string{"listeners=PLAINTEXT://:9092,CONTROLLER://:9093"} // only checked, never bound
	contains(t, run(t, "check-config "+n.File(t)), warning)
	n.Properties = append(n.Properties, "controller.listener.allow.unauthenticated=true")
	if out := run(t, "check-config "+n.File(t)); strings.Contains(out, warning) {
		t.Errorf("although it is accepted:\n%s", out)
	}
}
