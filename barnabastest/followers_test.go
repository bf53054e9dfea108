package barnabastest_test

import (
	"context"
	"testing"
	"time"

	"barnabas/barnabastest"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEveryReplicaDescribesItsProducers(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithBrokers(3), barnabastest.WithTopic("t", 1))
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	describe := kmsg.NewPtrDescribeProducersRequest()
	describe.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0}}}
	for _, broker := range cl.SeedBrokers() {
		r, err := describe.RequestWith(ctx, broker)
		if err != nil {
			t.Fatal(err)
		}
		if p := r.Topics[0].Partitions[0]; p.ErrorCode != 0 || len(p.ActiveProducers) != 1 {
			t.Errorf("described partition = %+v, want no error and 1 active producer", p)
		}
	}
}
