package kafka4

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"barnabas/test/support/load"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestABrokerThatIsDownIsListedAsFenced(t *testing.T) {
	t.Parallel()
	first := real.Barnabas(t, 1)
	second := real.Barnabas(t, 2, "zookeeper.connect="+first.Keeper, "broker.rack=b")
	admin := load.NewAdmin(t, []string{first.Addr})
	load.CreateTopic(t, admin, "t", 1, []int32{1, 2}, nil)
	load.UntilInSync(t, admin, "t", 1, 2)
	second.Stop()
	describe := func(fenced bool) (list []string) {
		r := &kmsg.DescribeClusterRequest{Version: 2, EndpointType: 1, IncludeFencedBrokers: fenced}
		for _, b := range raw.Ask[*kmsg.DescribeClusterResponse](t, first.Addr, r).Brokers {
			list = append(list, fmt.Sprintf("%d %s:%d %t", b.NodeID, b.Host, b.Port, b.IsFenced))
		}
		return list
	}
	real.Until(t, patience, "only one broker is alive", func() bool { return len(describe(false)) == 1 })
	if got, want := fmt.Sprint(describe(true)), fmt.Sprintf("[1 %s false 2 %s true]", first.Addr, second.Addr); got != want {
		t.Errorf("brokers with the fenced ones = %s, want %s", got, want)
	}
	out := real.Run(t, patience, exec.Command(real.Binary(t), "cluster", "list-endpoints", "--include-fenced-brokers", "--bootstrap-server", first.Addr))
	if !strings.Contains(strings.Join(strings.Fields(out), " "), " b fenced broker") {
		t.Errorf("list-endpoints prints:\n%s", out)
	}
}
