//go:build bench

package bench

import (
	"fmt"
	"testing"

	"barnabas/test/support/real"
)

const rounds = 5

func TestMain(m *testing.M) {
	real.Main(m)
}

// side is one of the two brokers that are compared.
type side struct {
	name string
	addr string
}

// both starts the two brokers beside each other. Neither fsyncs a topic that does not ask for it.
func both(t *testing.T) (ours, kafka side) {
	b := real.Barnabas(t, 1, real.NoFsync)
	k := real.KafkaFullSize(t, "3.9.1", 1, real.ZooKeeper(t), "inter.broker.protocol.version=3.9")
	return side{"barnabas", b.Addr}, side{"kafka 3.9.1", k.Addr}
}

func report(t *testing.T, what, unit string, ours, kafka series, goal string) {
	t.Helper()
	fmt.Printf("%-44s barnabas %s   kafka %s %s   ratio %.3f   goal %s\n", what, ours, kafka, unit, ours.median()/kafka.median(), goal)
}
