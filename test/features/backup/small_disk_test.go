//go:build interop && release

package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTieredTopicIsRestoredOntoASmallDiskFromAzure(t *testing.T) {
	t.Parallel()
	const records, size, segment = 120, 500_000, 2_000_000
	server := real.StartAzurite(t)
	from := append(server.Properties("backup."), secret)
	original := fixture.Single(t, slices.Concat(from, server.Properties("rsm.config."), small(
		"remote.log.storage.system.enable=true", "log.local.retention.bytes=1"))...)
	original.Run(fmt.Sprint("topics create --topic t --config remote.storage.enable=true --config segment.bytes=", segment))
	client := original.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for i := range records {
		original.Send(client, "t", 0, fmt.Sprint(i, "=", strings.Repeat("x", size)))
	}
	original.Run("delete-records --offset-json-file " +
		fixture.PropertiesFile(t, `{"version":1,"partitions":[{"topic":"t","partition":0,"offset":3}]}`))
	want := original.Read("t", 0)
	takeSnapshot(original.User)
	original.Node(1).Kill()

	// Uploads are slower than the restore, and the default interval is longer than it.
	c := fixture.Single(t, append(server.Properties("rsm.config."), small("remote.log.storage.system.enable=true",
		"rsm.config.key.prefix=new/", "remote.log.manager.copy.max.bytes.per.second=20000000")...)...)
	restore := real.Start(t, "restore", c.Command("restore --from "+fixture.PropertiesFile(t, from...)))
	var peak int64
	deadline := time.After(3 * time.Minute)
	for running := true; running; {
		select {
		case <-restore.Done():
			running = false
		case <-time.After(20 * time.Millisecond):
			peak = max(peak, segmentBytes(filepath.Join(c.Node(1).Dir, "t-0")))
		case <-deadline:
			t.Fatal("the restore does not end:", restore.Output())
		}
	}
	if status := restore.Wait(time.Minute); status != 0 || peak > records*size*2/3 {
		t.Fatalf("exit status %d, with up to %d of %d bytes on disk:\n%s", status, peak, records*size, restore.Output())
	}
	t.Logf("up to %d of %d bytes were on disk", peak, records*size)
	equalAndNotEmpty(t, c.Read("t", 0), want)
	c.Run("restore resume-retention")
	fixture.Contains(t, c.Run("configs --describe --topic t"), "remote.storage.enable=true", "local.retention.bytes=1")
}

// segmentBytes returns the size of a partition's files of records, including those that await their removal.
func segmentBytes(dir string) (total int64) {
	names, _ := filepath.Glob(filepath.Join(dir, "*.log*"))
	for _, name := range names {
		if info, err := os.Stat(name); err == nil {
			total += info.Size()
		}
	}
	return total
}
