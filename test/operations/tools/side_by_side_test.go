//go:build interop

package tools

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// These outputs hold ids, times or paths of the broker, so Kafka's class and our
// command run against the same one.
//
//tier:release compares the output of a command with Kafka's
func TestOutputEqualsKafkasOnTheSameBroker(t *testing.T) {
	b := real.Barnabas(t, 1, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "group.initial.rebalance.delay.ms=0")
	c := commands{t, b.Addr, b.Keeper, t.TempDir()}
	c.run("topics --bootstrap-server @B --create --topic t --partitions 1", "")
	k := c.client(kgo.TransactionalID("x"))
	if err := k.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	fill(t, k, "t", 1, 3)
	if err := k.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	c.run("console-consumer --bootstrap-server @B --topic t --group g --from-beginning --max-messages 3 --isolation-level read_committed", "")
	c.run("consumer-groups --bootstrap-server @B --delete --group g", "")
	ends, err := kadm.NewClient(k).ListEndOffsets(t.Context(), "__consumer_offsets", "__transaction_state")
	if err != nil {
		t.Fatal(err)
	}
	lines := map[string]string{
		"broker-api-versions":                "kafka.admin.BrokerApiVersionsCommand",
		"cluster cluster-id":                 "org.apache.kafka.tools.ClusterTool",
		"log-dirs --describe --topic-list t": "org.apache.kafka.tools.LogDirsCommand",
	}
	for _, f := range []struct{ topic, outer, name string }{
		{"__consumer_offsets", "group.GroupMetadataManager", "Offsets"}, {"__consumer_offsets", "group.GroupMetadataManager", "GroupMetadata"},
		{"__transaction_state", "transaction.TransactionLog", "TransactionLog"},
	} {
		for _, prefix := range []string{"org.apache.kafka.tools.consumer.", "kafka.coordinator." + f.outer + "$"} {
			lines[fmt.Sprintf("console-consumer --topic %s --partition 0 --from-beginning --max-messages %d --formatter %s%sMessageFormatter",
				f.topic, ends[f.topic][0].Offset, prefix, f.name)] = consoleConsumerClass
		}
	}
	for line, class := range lines {
		line += " --bootstrap-server @B"
		var want string
		if args := c.args(line)[1:]; class == consoleConsumerClass {
			want = real.Run(t, 2*time.Minute, real.Java(t, "3.9.1", class, args...))
		} else {
			want = real.RunTool(t, "3.9.1", class, args...)
		}
		if got := c.run(line, ""); got != want || want == "" {
			t.Errorf("%s\nKafka: %s\nours:  %s", line, want, got)
		}
	}
}

//tier:release compares the output of a command with Kafka's
func TestReplicaVerificationReportsWhatKafkasDoes(t *testing.T) {
	zk := real.StartKeeper(t).Addr
	leader, follower := real.Barnabas(t, 1, "zookeeper.connect="+zk), real.Barnabas(t, 2, "zookeeper.connect="+zk, "log.scrub.bytes.per.second=0")
	c := commands{t, leader.Addr, zk, t.TempDir()}
	c.run("topics --bootstrap-server @B --create --topic t --replica-assignment 1:2", "")
	c.run("console-producer --bootstrap-server @B --topic t --sync --request-timeout-ms 50000", "a\nb\n") // a retry would add a record
	segment, err := os.OpenFile(filepath.Join(follower.Dir, "t-0", "00000000000000000000.log"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer segment.Close()
	// Kafka's threads race to fill a new HashMap, so its first round may miss a replica.
	// Each round therefore fetches one batch, and the second has the wrong CRC.
	const batchSize, crcPosition = 69, 17
	if _, err := segment.WriteAt([]byte{0, 0, 0, 7}, batchSize+crcPosition); err != nil {
		t.Fatal(err)
	}
	const line = "replica-verification --broker-list @B --topics-include t --time -2 --fetch-size 1 --report-interval-ms 1 --max-wait-ms 100"
	report := regexp.MustCompile(`: (verification process is started|partition t-0 .*checksum 7|max lag is 0 .* offset 2 among 1 partitions)`) // Kafka logs amid these lines
	var reports [2][]string
	for i, cmd := range []*exec.Cmd{c.command(line), real.Java(t, "3.9.1", "org.apache.kafka.tools.ReplicaVerificationTool", c.args(line)[1:]...)} {
		p := real.Start(t, "verification", cmd)
		p.UntilRunning(2*time.Minute, "reports its start, the mismatch and no lag", func() bool {
			seen := map[string]bool{}
			for _, m := range report.FindAllStringSubmatch(p.Output(), -1) {
				seen[m[1]] = true
			}
			reports[i] = slices.Sorted(maps.Keys(seen))
			return len(seen) >= 3
		})
		p.Kill()
	}
	if !slices.Equal(reports[0], reports[1]) {
		t.Errorf("ours: %q\nKafka: %q", reports[0], reports[1])
	}
}
