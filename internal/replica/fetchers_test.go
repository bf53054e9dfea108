package replica

import (
	"testing"

	"barnabas/internal/config"
)

func TestTheNumberOfFetchersFollowsTheMachine(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct {
		cores int
		limit int64
		set   string
		want  int
	}{
		{2, 64 * gib, "", 1},
		{8, 64 * gib, "", 2},
		{128, 64 * gib, "", 4},
		{128, gib / 4, "", 1},
		{128, 64 * gib, "1", 1},
		{2, gib / 4, "6", 6},
	} {
		properties := map[string]string{"broker.id": "1"}
		if c.set != "" {
			properties["num.replica.fetchers"] = c.set
		}
		b, err := config.NewBroker(properties)
		if err != nil {
			t.Fatal(err)
		}
		cluster := Cluster{Config: config.NewDynamic(b), Cores: c.cores, MemoryLimit: c.limit}
		if got := cluster.fetchersPerLeader(); got != c.want {
			t.Errorf("%+v: fetchers per leader = %d, want %d", c, got, c.want)
		}
	}
}
