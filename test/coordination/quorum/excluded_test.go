//go:build interop

package quorum

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// useTLS gives a node one certificate for the inter-broker and the controller listener.
func useTLS(t *testing.T, n *node, keyStore, trustStore string) {
	n.Properties = append(slices.Clone(n.Properties), "inter.broker.listener.name=SSL",
		"listeners=PLAINTEXT://"+n.Addr+",SSL://127.0.0.1:"+real.FreePort(t)+",CONTROLLER://"+n.Controller,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:SSL",
		"ssl.keystore.type=PEM", "ssl.keystore.location="+keyStore,
		"ssl.truststore.type=PEM", "ssl.truststore.location="+trustStore)
}

func concatenate(t *testing.T, paths ...string) string {
	var all []byte
	for _, path := range paths {
		data, err := os.ReadFile(path)
		must(t, err)
		all = append(all, data...)
	}
	joined := filepath.Join(t.TempDir(), "joined")
	must(t, os.WriteFile(joined, all, 0o600))
	return joined
}

// Nodes 2 and 3 restart, and then reject the certificate of node 1, which has led everything meanwhile.
// In make test-release it has expired. Otherwise its authority is no longer trusted, which needs no wait.
// Without client authentication node 1 would still reach the quorum, and be an ordinary suspect.
//
//tier:release runs a cluster for a rarer case
func TestClientsLeaveANodeWhoseCertificateTheOthersReject(t *testing.T) {
	t.Parallel()
	nodes := real.NewQuorum(t, 3, append([]string{"ssl.client.auth=required"}, quick...)...)
	victim, others := nodes[0], nodes[1:]
	expiry := time.Now().Add(30 * time.Second)
	pem, retired := real.PEMExpiring(t, expiry), real.PEM(t)
	both := concatenate(t, pem.Authority, retired.Authority)
	useTLS(t, victim, map[bool]string{false: retired.Server, true: pem.Expired}[everyVariant], both)
	for _, n := range others {
		useTLS(t, n, pem.Server, both)
	}
	real.StartNodes(t, nodes...)
	createTopic(t, nodes, "late", 1, 3)
	l := startLoad(t, nodes, 3)
	real.Until(t, timeout, "the expiry", func() bool { return !everyVariant || time.Now().After(expiry) })
	for _, n := range others {
		n.Stop()
	}
	for _, n := range others {
		n.Properties = append(n.Properties, "ssl.truststore.location="+pem.Authority)
		n.Launch(t)
	}
	l.resumes("after the restarts")

	victim.AwaitPage(t, "/readyz", "the cluster has excluded this broker")
	// Unlike the load's client, librdkafka keeps asking the broker that it is connected to.
	late := exec.Command("kcat", "-P", "-b", victim.Addr, "-t", "late", "-X", "message.timeout.ms=70000")
	late.Stdin = strings.NewReader("record\n")
	real.Run(t, timeout, late)
	l.verify()
	if everyVariant {
		return
	}
	for _, n := range others {
		n.Stop()
		n.Properties = append(n.Properties, "ssl.truststore.location="+both)
		n.Launch(t)
	}
	victim.AwaitInSync(t)
}

func TestBrokersServeWhileTheWholeQuorumIsDown(t *testing.T) {
	t.Parallel()
	nodes := real.NewQuorum(t, 3, detectorOnly...)
	voter, brokers := nodes[0], nodes[1:]
	voter.Roles = "controller"
	real.ListEachOther(voter)
	for _, n := range brokers {
		n.Roles, n.Voters = "broker", voter.Voters
	}
	real.StartNodes(t, nodes...)
	l := startLoad(t, brokers, 2)
	createTopic(t, brokers, "single", 2, 1)
	var single kadm.PartitionDetails
	for _, n := range brokers {
		real.Until(t, timeout, "the leaders", func() bool {
			k := client(t, []*node{n})
			defer k.Close()
			topics, _ := kadm.NewClient(k).ListTopics(t.Context(), "single") // an error lists none
			single = topics["single"].Partitions
			return single[0].Leader > 0 && single[1].Leader > 0
		})
	}

	voter.Kill()
	for _, n := range brokers {
		awaitLog(n, "standing=disconnected")
	}
	l.progress("without the quorum")
	l.verify()

	survivor := nodes[single[0].Leader-1]
	without(brokers, survivor)[0].Kill()
	awaitLog(survivor, "standing=isolated")
	k := client(t, []*node{survivor}, kgo.DisableIdempotentWrite(), kgo.RecordDeliveryTimeout(timeout),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "single"}).FirstErr())
	for p := range l.acked { // it leads at least one, whose follower is gone
		k.Produce(t.Context(), &kgo.Record{Topic: l.topic, Partition: int32(p)}, nil)
	}
	awaitLog(survivor, "the request failed, and this broker reaches neither")
	survivor.Kill()
}

func awaitLog(n *node, text string) {
	n.UntilRunning(timeout, text, func() bool { return strings.Contains(n.Output(), text) })
}
