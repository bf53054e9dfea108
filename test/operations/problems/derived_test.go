//go:build interop

package problems

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// No broker has this problem in its metrics, and status fails for a principal that may not describe the cluster.
//
//problem:causes check-denied the table of cases needs status
//tier:release starts Kafka
func TestADeniedCheckShowsInTheUIAndClears(t *testing.T) {
	t.Parallel()
	address := "127.0.0.1:" + real.FreePort(t)
	c := fixture.NewOn(t, fixture.Apache, 0)
	c.AddKafka(1, "3.9.1", withLogin(address, "viewer"), func(_ testing.TB, n *fixture.Node) {
		n.Properties = append(n.Properties, "listeners=PLAINTEXT://"+n.Addr+",SASL_PLAINTEXT://"+address) // without a controller's
	})
	admin := c.User
	c.User = c.At(address).As(loginOf("viewer"))
	o := watch(t, c)
	o.until(func() string {
		if state, codes := o.overview(); state != "healthy" || !slices.Contains(codes, "check-denied") {
			return fmt.Sprintf("the UI shows %q with %v", state, codes)
		}
		return ""
	})
	o.Fails("status", "uthoriz")

	admin.Run("acls add --allow-principal User:viewer --operation Describe --operation DescribeConfigs --cluster --topic *")
	o.await("healthy", false, "check-denied")
}

func TestAMissingControllerShowsInTheToolsAndClears(t *testing.T) {
	t.Parallel()
	o := observe(t, 1, fixture.With(roomyDisk))
	o.derived = true
	o.run([]problemCase{{
		codes: []string{"no-controller"}, state: "degraded",
		cause: func(o observer) {
			zk, err := zookeeper.New(zookeeper.Options{Connect: o.Node(1).Keeper, SessionTimeout: time.Minute})
			fixture.Check(t, err)
			fixture.Check(t, zk.Start(o.Context()))
			defer zk.Close()
			// In one transaction, or the broker would elect itself in between.
			absentBroker := []byte(`{"version":1,"brokerid":99,"timestamp":"0"}`)
			_, err = zk.Multi(o.Context(),
				zookeeper.DeleteOp("/controller", -1), zookeeper.CreateOp("/controller", absentBroker, zookeeper.Persistent))
			fixture.Check(t, err)
		},
		cure: func(o observer) { zooKeeperShell(t, o.Node(1), "delete", "/controller") },
	}})
}
