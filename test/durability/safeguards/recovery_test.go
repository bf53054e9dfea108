//go:build interop

package safeguards

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"barnabas/internal/storage/manifest"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// After a mere kill, recovery verifies only the last 64 MiB of a segment.
func TestKillDuringPowerLossRecoveryRepeatsTheFullCheck(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, real.NoFsync)
	b := c.Node(1)
	c.CreateTopicOn("big", []int32{1})
	producer := c.Client(kgo.DefaultProduceTopic("big"))
	for range 70 {
		c.SendRecords(producer, kgo.SliceRecord(make([]byte, 990_000)))
	}
	b.Kill()
	fixture.Check(t, os.WriteFile(filepath.Join(b.Dir, ".barnabas_boot_id"), []byte("an earlier boot\n"), 0o644))
	fixture.Check(t, os.WriteFile(filepath.Join(b.Dir, "recovery-point-offset-checkpoint"), []byte("0\n1\nbig 0 0\n"), 0o644))
	fixture.Check(t, os.RemoveAll(filepath.Join(b.Dir, "big-0", manifest.FileName))) // what it lists cannot be torn
	segment, err := os.OpenFile(filepath.Join(b.Dir, "big-0", "00000000000000000000.log"), os.O_RDWR, 0)
	fixture.Check(t, err)
	_, err = segment.WriteAt([]byte("torn"), 1_500_000)
	fixture.Check(t, err)
	fixture.Check(t, segment.Close())

	// Opening a FIFO blocks recovery until the kill.
	epochs := filepath.Join(b.Dir, "big-0", "leader-epoch-checkpoint")
	fixture.Check(t, os.RemoveAll(epochs))
	fixture.Check(t, syscall.Mkfifo(epochs, 0o644))
	b.Launch(t)
	untilLogged(t, b, "recovering logs")
	b.Kill()
	fixture.Check(t, os.Remove(epochs))

	b.Restart(t)
	c.AwaitISR("big", 1, 1)
	if out := c.Run("get-offsets --topic big"); out != "big:0:1\n" {
		t.Errorf("the log should end before the corrupt batch: %s", out)
	}
}
