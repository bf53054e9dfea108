//go:build interop

package rejoin

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// recordedAbsence reports whether a broker has recorded that broker 3 gets no more records.
func recordedAbsence(c *fixture.Cluster, id int, offset string) bool {
	data, _ := os.ReadFile(filepath.Join(c.Node(id).Dir, ".barnabas_absent_replicas"))
	return regexp.MustCompile(`(?m)^t 0 3 ` + offset + `( led)? \d+$`).Match(data)
}

func TestPowerLossWithinTheSessionOfADeadBroker(t *testing.T) {
	t.Parallel()
	for _, returns := range []bool{false, true} {
		t.Run(map[bool]string{false: "it is gone", true: "it was paused"}[returns], func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, fixture.Standalone)
			c.Add(1)
			c.Add(2)
			c.Add(3, fixture.With("zookeeper.session.timeout.ms=40000"))
			createTopic(c, 1, 2, 3)
			l := startLoad(c)
			c.Node(3).Signal(syscall.SIGSTOP)
			real.Until(t, 30*time.Second, "both others have recorded its absence", func() bool { return recordedAbsence(c, 1, "1000") && recordedAbsence(c, 2, `\d+`) })
			if returns {
				c.Node(3).Signal(syscall.SIGCONT)
				untilInSync(c)
			}
			for _, b := range c.Nodes {
				b.Signal(syscall.SIGSTOP)
			}
			for _, b := range c.Nodes {
				b.Kill()
				reboot(t, b.Dir)
			}
			fixture.Check(t, c.Session().Delete(t.Context(), znode.BrokerPath(3), zookeeper.AnyVersion)) // as when its session expires
			c.Node(1).Launch(t)
			c.Node(2).Launch(t)
			if returns {
				untilWhy(c, 1, "Replicas [3] have not reported")
				return
			}
			real.Until(t, time.Minute, "a leader is elected", func() bool {
				return strings.Contains(c.Node(1).Output()+c.Node(2).Output(), "most complete log")
			})
			l.Finish()
		})
	}
}
