//go:build interop

package transactions

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func transactionVersion(t *testing.T, addr string) int16 {
	r := &kmsg.ApiVersionsRequest{Version: 4, ClientSoftwareName: "test", ClientSoftwareVersion: "1"}
	for _, f := range raw.Ask[*kmsg.ApiVersionsResponse](t, addr, r).FinalizedFeatures {
		if f.Name == "transaction.version" {
			return f.MaxVersionLevel
		}
	}
	return 0
}

// On an external ZooKeeper, transactions v2 wait for the operator and for the last
// Kafka broker. Java and franz-go then use them across brokers.
//
//tier:release starts JVMs
func TestTransactionsV2AreAnOptIn(t *testing.T) {
	zk := real.ZooKeeper(t)
	properties := []string{"zookeeper.connect=" + zk,
		"transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=2", "transaction.state.log.min.isr=1"}
	one, two := real.Barnabas(t, 1, properties...), real.Barnabas(t, 2, properties...)
	kafka := real.Kafka(t, "3.9.1", 3, zk, properties...)
	features := func(args ...string) (string, error) {
		out, err := exec.Command(real.Binary(t), append([]string{"features", "--bootstrap-server", one.Addr}, args...)...).CombinedOutput()
		return string(out), err
	}
	everywhere := func(level int16) {
		t.Helper()
		real.Until(t, time.Minute, fmt.Sprint("level ", level), func() bool {
			return transactionVersion(t, one.Addr) == level && transactionVersion(t, two.Addr) == level
		})
	}
	upgrade := []string{"upgrade", "--feature", "transaction.version=2"}
	real.Until(t, time.Minute, "a rejection that names Kafka", func() bool {
		out, err := features(append(upgrade, "--dry-run")...)
		return err != nil && strings.Contains(out, "A live broker is Kafka")
	})
	if out, err := features("upgrade", "--feature", "group.version=1"); err == nil || !strings.Contains(out, "group.coordinator.rebalance.protocols") {
		t.Errorf("upgrade of group.version: %v\n%s", err, out)
	}
	kafka.Stop()
	everywhere(0)
	real.Until(t, time.Minute, "the upgrade", func() bool { _, err := features(upgrade...); return err == nil })
	everywhere(2)
	ours, _ := features("describe")
	kafkas := real.Run(t, 2*time.Minute, real.Java(t, "4.4.0", "org.apache.kafka.tools.FeatureCommand", "--bootstrap-server", one.Addr, "describe"))
	if !strings.Contains(ours, "transaction.version") || !strings.Contains(kafkas, ours) {
		t.Errorf("describe prints\n%s\nKafka's tool prints\n%s", ours, kafkas)
	}

	client, err := kgo.NewClient(kgo.SeedBrokers(one.Addr), kgo.TransactionalID("go"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.DefaultProduceTopic("t"), kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 2, 2, nil, "t"); err != nil {
		t.Fatal(err)
	}
	const transactions = 10
	for i := range transactions {
		value := []byte(fmt.Sprint(i%2 == 1))
		if err := client.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := client.ProduceSync(t.Context(), &kgo.Record{Value: value}, &kgo.Record{Value: value, Partition: 1}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := client.EndTransaction(t.Context(), i%2 == 1); err != nil {
			t.Fatal(err)
		}
	}
	real.Run(t, 2*time.Minute, real.Java(t, "4.4.0", "org.apache.kafka.tools.ProducerPerformance", "--topic", "t", "--num-records", "20", "--record-size", "1",
		"--throughput", "-1", "--transactional-id", "java", "--transaction-duration-ms", "1", "--bootstrap-server", one.Addr))
	seen := 0
	real.Until(t, time.Minute, "the committed records", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for _, r := range client.PollFetches(ctx).Records() {
			if seen++; string(r.Value) == "false" {
				t.Fatalf("read an aborted record at offset %d", r.Offset)
			}
		}
		return seen == transactions+20
	})
	described, err := kadm.NewClient(client).DescribeTransactions(t.Context(), "go", "java")
	if err != nil || described["go"].ProducerEpoch < transactions || described["java"].ProducerEpoch < 1 {
		t.Errorf("the epochs do not show transactions v2: %+v, %v", described, err)
	}

	r := &kmsg.AlterPartitionAssignmentsRequest{Version: 1, TimeoutMillis: 30000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1}}}}}}
	if got := raw.Ask[*kmsg.AlterPartitionAssignmentsResponse](t, one.Addr, r).Topics[0].Partitions[0]; wire.Code(got.ErrorCode) != wire.InvalidReplicationFactor {
		t.Errorf("forbidden change of the replication factor: %v", wire.Code(got.ErrorCode))
	}

	kafka.Restart(t)
	everywhere(0)
	kafka.Stop()
	everywhere(2)
	if out, err := features("disable", "--feature", "transaction.version"); err != nil || out != "transaction.version was disabled.\n" {
		t.Errorf(`features disable = %v, %q; want "transaction.version was disabled."`, err, out)
	}
	everywhere(0)
}
