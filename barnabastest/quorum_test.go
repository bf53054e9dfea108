package barnabastest

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestQuorumOutlivesItsVoters(t *testing.T) {
	t.Parallel()
	c := Start(t, WithVoters(3), WithBrokers(4), WithTopic("orders", 1),
		WithProperty("min.insync.replicas", "2"))
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.DefaultProduceTopic("orders"), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var next int64
	produce := func(when string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		r, err := client.ProduceSync(ctx, kgo.StringRecord(when)).First()
		if err != nil || r.Offset != next {
			t.Fatalf("%s: offset %d, want %d: %v", when, r.Offset, next, err)
		}
		next++
	}
	produce("at first")

	leader := -1
	for deadline := time.Now().Add(time.Minute); leader < 0 && time.Now().Before(deadline); { // a busy machine can cause an election
		leader = c.QuorumLeader()
	}
	c.Kill(leader)
	if c.QuorumLeader() == leader {
		t.Fatalf("voter %d still leads", leader)
	}
	produce("after the quorum's leader was killed")
	c.Restart(leader)

	for id := range 3 {
		c.Kill(id)
	}
	if got := c.QuorumLeader(); got != -1 {
		t.Fatalf("voter %d leads while all are down", got)
	}
	for id := range 3 {
		c.Restart(id)
	}
	produce("after all voters were down")
}
