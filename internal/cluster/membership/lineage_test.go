package membership

import (
	"context"
	"log/slog"
	"net"
	"reflect"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestALineageIsWrittenOnlyInItsLeaderEpoch(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	log := slog.New(slog.DiscardHandler)
	k, err := keeper.Open(keeper.Options{Logger: log})
	must(err)
	defer k.Close()
	zk, err := zookeeper.New(zookeeper.Options{Connect: "embedded", Dial: func(ctx context.Context, _ string) (net.Conn, error) { return k.Dial(ctx) }})
	must(err)
	must(zk.Start(t.Context()))
	defer zk.Close()
	c, err := config.NewBroker(map[string]string{"broker.id": "1", "zookeeper.connect": "unused:1"})
	must(err)
	logs, err := storage.Open(storage.Options{Dirs: []string{t.TempDir()}, Config: c, BrokerID: 1, ClusterID: "c"})
	must(err)
	defer logs.Close()
	replicas := replica.NewManager(replica.Options{BrokerID: 1, Storage: logs, Logger: log})
	defer replicas.Close()
	replicas.ApplyLeaderAndISR(&kmsg.LeaderAndISRRequest{BrokerEpoch: -1, PartitionStates: []kmsg.LeaderAndISRRequestTopicPartition{
		{Topic: "t", Leader: 1, LeaderEpoch: 7, ISR: []int32{1}, Replicas: []int32{1, 2}}}})
	state := znode.PartitionState{Leader: 1, LeaderEpoch: 7, ISR: []int32{1}}
	_, _, err = zk.CreateRecursive(t.Context(), znode.StatePath("t", 0), state.Encode(), zookeeper.Persistent)
	must(err)

	m, current := &Member{zk: zk, id: 1, log: log}, wire.Lineage{LeaderEpoch: 7, Epochs: []int32{1, 5}, EndOffset: 9}
	for _, l := range []wire.Lineage{current, {LeaderEpoch: 3, Epochs: []int32{1}, EndOffset: 4}} {
		failed := m.writeLineages(t.Context(), []*replica.Inheritance{{Lineage: l, Partition: replicas.Partitions()[0]}})
		data, _, err := zk.Get(t.Context(), znode.PartitionPath("t", 0))
		must(err)
		if got, err := znode.DecodeLineage(data, wire.UUID{}); err != nil || len(failed) > 0 || !reflect.DeepEqual(got, current) {
			t.Errorf("after writing %+v, %d are to be retried and the znode has %s (%v)", l, len(failed), data, err)
		}
	}
}
