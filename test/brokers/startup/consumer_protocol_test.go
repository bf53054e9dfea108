//go:build interop

package startup

import (
	"testing"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

//tier:release starts JVMs
func TestConsumerProtocolIsOnByDefaultAndItsOffsetsMoveToAnEnsemble(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.write("server.properties", "listeners=PLAINTEXT://{addr1}\nkeeper.listen=\noffsets.topic.num.partitions=1")
	broker := s.start("server.properties")
	producer := s.client("{addr1}")
	must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "probe", Value: []byte("first")}).FirstErr())
	producer.Close()
	s.contains(real.Run(t, timeout, real.Java(t, "4.4.0", "testdata/Consume.java", s.expand("{addr1}"), "probe")), "consumed first")
	broker.Stop()

	// To an ensemble. The round trip fails unless the group resumes at its offset.
	_, note, err := real.Try(t, timeout, s.command("zookeeper export --to exported"))
	must(t, err)
	s.contains(note, "KIP-848", "docs/operate/migration/back-to-kafka.md")
	zk := real.StartZooKeeper(t, s.expand("dataDir={dir}/exported"))
	s.zk = zk.Addr
	s.start("server.properties --override zookeeper.connect={zk} --override log.dirs=barnabas-data/logs --override group.coordinator.rebalance.protocols=classic,consumer")
	s.roundTrip("{addr1}", kgo.ServerSideBalancer())
}
