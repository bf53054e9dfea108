//go:build interop

package rejoin

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// tryToStart runs a node until it is ready, or has run out of space.
func tryToStart(t *testing.T, c *fixture.Cluster, node *fixture.Node) {
	t.Helper()
	node.Disk.Fill()
	c.Launch(node)
	real.Until(t, 2*time.Minute, "the end of the startup", func() bool {
		select {
		case <-node.Done():
			fixture.Contains(t, node.Output(), "no space left on device")
			return true
		default:
			// With no room for its session or its controller, it waits for space instead.
			return real.Ready(node.Addr) || strings.Contains(node.Output(), "no space left on device")
		}
	})
	node.Stop()
}

func TestRestartsOnAFullDiskInventNoLoss(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.OnDisks(64), fixture.WithoutFsync, shortSessions)
	node := c.Node(1)
	c.Run("topics create --topic t --partitions 50")
	plain := c.Client()
	for partition := int32(1); partition < 50; partition++ {
		c.Send(plain, "t", partition, "k=v")
	}
	p := newTransactor(t, c, "t", 2)
	p.begin("open")

	node.Disk.Fill()
	if status := node.Stop(); status != 0 {
		t.Errorf("the shutdown ended with status %d", status)
	}
	tryToStart(t, c, node)
	node.Disk.Free()
	c.Start(node)
	p.end(kgo.TryCommit)
	fixture.Equal(t, committedKeys(c, "t"), "open")
	fixture.Contains(t, c.Run("acknowledge-loss --all-topics"), "nothing to acknowledge")

	// Nor does the attempt undo a clean shutdown, which a reboot would then show.
	node.Stop()
	tryToStart(t, c, node)
	node.Disk.Free()
	node.Disk.Remount()
	c.Start(node)
	fixture.Equal(t, c.Read("t", 49), "0:k=v")
	fixture.Contains(t, c.Run("acknowledge-loss --all-topics"), "nothing to acknowledge")
}

func TestACrashAfterAStartOnAFullDiskInventsNoLoss(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.OnDisks(64), fixture.WithoutFsync, shortSessions, fixture.With("keeper.dir="+t.TempDir()))
	node := c.Node(1)
	c.Produce("t", "k=v")
	node.Stop()
	// Startup removes this marker, which must free no block.
	fixture.Check(t, os.Truncate(filepath.Join(node.Dir, ".kafka_cleanshutdown"), 0))
	node.Disk.Fill()
	c.Launch(node)
	node.UntilRunning(time.Minute, "is ready", func() bool { return real.Ready(node.Addr) })
	fixture.Contains(t, node.Output(), "saving the ZooKeeper session failed")

	node.Disk.Free()
	node.UntilRunning(time.Minute, "saves its session", func() bool {
		text, _ := os.ReadFile(filepath.Join(node.Dir, ".barnabas_session"))
		return strings.Contains(string(text), "password=")
	})
	node.Kill()
	c.Start(node)
	fixture.Contains(t, c.Run("acknowledge-loss --all-topics"), "nothing to acknowledge")
}
