//go:build interop && release

package ui

import (
	"testing"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestShareGroupPage(t *testing.T) {
	addr := real.Barnabas(t, 1, brokerProperties(1)...).Addr
	barnabas(t, "topics --bootstrap-server %s --create --topic jobs", addr)
	must(t, connect(t, addr).ProduceSync(t.Context(), &kgo.Record{Topic: "jobs"}, &kgo.Record{Topic: "jobs"}, &kgo.Record{Topic: "jobs"}).FirstErr())
	barnabas(t, "share-groups --bootstrap-server %s --reset-offsets --group idle --topic jobs --to-offset 2 --execute", addr)
	connect(t, addr, kgo.ShareGroup("busy"), kgo.ConsumeTopics("jobs"), kgo.ClientID("worker-1"))
	browse(t, "share.js", "UI="+urlOf(startUI(t, addr, "--allow-writes")), "BARNABAS="+real.Binary(t), "BOOTSTRAP="+addr)
}

func TestAQueueOnApacheKafka(t *testing.T) {
	addr := real.KRaft(t, "share.coordinator.state.topic.num.partitions=1").Addr
	browse(t, "kafka-queue.js", "UI="+urlOf(startUI(t, addr, "--allow-writes")), "BARNABAS="+real.Binary(t), "BOOTSTRAP="+addr)
}
