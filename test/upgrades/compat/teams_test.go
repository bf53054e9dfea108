//go:build interop

package compat

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

//problem:causes team-limits-unsupported it needs an earlier release
//tier:release needs release 0.12.0
func TestTeamsBesideAReleaseWithoutThem(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3, fixture.With(real.PatientPeers))
	_, withoutTeams := real.ReleaseAt(t, real.Release0_12)
	current, rolledBack := c.Via(c.Node(1)), c.Node(3)
	restartAs := func(binary string) {
		rolledBack.Stop()
		rolledBack.Binary = binary
		c.Start(rolledBack)
		current.AwaitLiveBrokers(3)
	}
	const status, code = "status --output json", "team-limits-unsupported"
	current.Run("configs set --broker-defaults team.shop.prefixes=shop. team.shop.min.replicas=3 team.shop.max.total.bytes=1GiB")

	restartAs(withoutTeams)
	current.Await(status, code, "brokers [3] do not apply the limits of teams")

	// The requests go to one broker, since the older one stores any key.
	alter := func(n *fixture.Node, key string, value *string) error {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: value}
		if value == nil {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		request := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change}},
		}}
		result := raw.Ask[*kmsg.IncrementalAlterConfigsResponse](t, n.Addr, request).Resources[0]
		return wire.ResponseError(result.ErrorCode, result.ErrorMessage)
	}
	current.Eventually(func() error { return alter(c.Node(1), "log.cleaner.backoff.ms", new("14000")) })
	current.Eventually(func() error { return alter(c.Node(1), "team.shop.max.total.bytes", nil) })
	real.Until(t, time.Minute, "the rejection of a limit", func() bool {
		return strings.Contains(fmt.Sprint(alter(c.Node(1), "team.shop.max.partitions", new("1"))), "Brokers [3] would not apply it")
	})

	// The older broker keeps the keys when it changes another default.
	current.Eventually(func() error { return alter(rolledBack, "log.cleaner.backoff.ms", new("13000")) })

	restartAs(real.Binary(t))
	current.AwaitGone(status, code)
	upgraded := c.Via(rolledBack)
	upgraded.Fails("topics create shop.a --replication-factor 1", "(min.replicas)")
	upgraded.Run("topics create shop.a --replication-factor 3 --partitions 2")
}
