package mover

import (
	"context"
	"testing"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// reservingDisk is a broker with 1,000 bytes, of which 300 are used and 50 are reserved.
type reservingDisk struct {
	Backend
	kafka bool
}

func (reservingDisk) Configs(context.Context, []Resource, []string) (map[Resource]map[string]string, error) {
	return nil, nil
}

func (b reservingDisk) Request(_ context.Context, _ int32, r kmsg.Request) (kmsg.Response, error) {
	dir := kmsg.DescribeLogDirsResponseDir{TotalBytes: 1000, UsableBytes: 650}
	if !b.kafka && wire.HasTag(&r.(*kmsg.DescribeLogDirsRequest).UnknownTags, wire.ReservedTag) {
		wire.SetReserved(&dir.UnknownTags, 50)
	}
	return &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{dir}}, nil
}

func TestReservedBlocksCountAsUsedOnlyOnKafka(t *testing.T) {
	for kafka, want := range map[bool]int{false: 32, true: 35} {
		var broker balance.Broker
		if _, err := describeBroker(t.Context(), reservingDisk{kafka: kafka}, &broker); err != nil {
			t.Fatal(err)
		}
		if got := broker.Dirs[0].UsedPercent(); got != want {
			t.Errorf("Kafka %t: %d%% are used, want %d%%", kafka, got, want)
		}
	}
}
