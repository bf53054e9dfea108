//go:build interop

package safeguards

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Recovery finds the corrupt batches of broker 2 above its recovery point.
func TestDamageThatRecoveryFindsAfterACrashOfAllIsRepaired(t *testing.T) {
	t.Parallel()
	for _, reboot := range []bool{false, true} {
		t.Run(fmt.Sprint("reboot=", reboot), func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 4)
			c.CreateTopicOn("orders", []int32{2, 3, 4}, "min.insync.replicas=2")
			client := c.Client(kgo.DefaultProduceTopic("orders"))
			for i := range filled {
				c.SendRecords(client, kgo.StringRecord(fmt.Sprintf("value-%03d", i)))
			}
			want := logBytes(c, 2, "orders")
			untilLogIs(c, want, "orders", 3, 4)
			for id := 4; id >= 2; id-- {
				c.Node(id).Kill()
			}
			dir := c.Node(2).Dir
			fixture.Check(t, os.RemoveAll(filepath.Join(dir, "recovery-point-offset-checkpoint"))) // however long the writes took
			flipBit(c, 2, "orders", "value-000")
			flipBit(c, 2, "orders", "value-040")
			if reboot {
				fixture.Check(t, os.WriteFile(filepath.Join(dir, ".barnabas_boot_id"), []byte("an earlier boot\n"), 0o644))
			}
			for id := 2; id <= 4; id++ {
				c.Node(id).Launch(t)
			}
			if n := len(readCommitted(c, "orders")); n != filled {
				t.Fatalf("read %d records, want %d", n, filled)
			}
			untilLogIs(c, want, "orders", 2, 3, 4)
		})
	}
}
