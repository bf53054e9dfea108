//go:build interop && release

package mirror

import (
	"errors"
	"strings"
	"testing"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestFromThreeKafkaNodes(t *testing.T) {
	controller := "127.0.0.1:" + real.FreePort(t)
	node := func(own ...string) *real.KafkaBroker {
		return real.KRaft(t, with(append(own, "controller.quorum.voters=1@"+controller, "default.replication.factor=3",
			"offsets.topic.replication.factor=3", "transaction.state.log.replication.factor=3")...)...)
	}
	first := node("listeners=PLAINTEXT://{addr},CONTROLLER://" + controller)
	second := node("node.id=2", "process.roles=broker", "listeners=PLAINTEXT://{addr}")
	third := node("node.id=3", "process.roles=broker", "listeners=PLAINTEXT://{addr}")
	from := connect(t, first.Addr, second.Addr, third.Addr)
	survivesKills(t, from, func(meanwhile func()) {
		from.Succeeds("topics --describe --topic loaded", "Leader: 2")
		second.Kill()
		meanwhile()
		from.Eventually(func() error {
			out, status := from.Try("topics --describe --topic loaded")
			return errors.Join(expect(out, status, 0), expect(out, strings.Contains(out, "Leader: 2"), false))
		})
		second.Restart(t)
	})
}

func TestFromTheOldestKafka(t *testing.T) {
	// Before 3.1 a tombstone stays for as long as the cleaner merges new records into its segment.
	kafka := real.Kafka(t, "2.8.2", 1, real.ZooKeeper(t), with("log.segment.bytes=1024")...)
	from := connect(t, kafka.Addr)
	to, _ := single(t)
	for name, run := range cases {
		if name != "shares" {
			t.Run(name, func(t *testing.T) { run(name, from.In(t), to.In(t)) })
		}
	}
	from = from.Using(kgo.DisableIdempotentWrite())
	from.CreateTopic("old", 1, "message.format.version=0.10.2", "compression.type=gzip")
	writeBatches(from, "old", "a b", "c")
	createLink(to, "old", from)
	promoteLink(to, "old")
	awaitValues(to, "old", "a b c")
}
