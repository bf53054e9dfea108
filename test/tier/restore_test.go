package tier

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/test/raw"
	"barnabas/test/real"
)

func produceValues(t *testing.T, b broker, value string, n int) {
	c, builder := raw.Dial(t, b.Addr), record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
	builder.Append(1000, nil, []byte(value))
	batch, err := builder.Build()
	must(t, err)
	for range n {
		real.Until(t, time.Minute, "it is acknowledged", func() bool { return produce(c, "cold", batch).ErrorCode == 0 })
	}
}

func untilRemote(t *testing.T, b broker, end int64) {
	real.Until(t, time.Minute, "the records are remote", func() bool { return b.firstSegment("cold-0") >= end })
}

func expectValue(t *testing.T, b broker, offset int64, value string) {
	c := raw.Dial(t, b.Addr)
	real.Until(t, time.Minute, fmt.Sprint("offset ", offset, " is ", value), func() bool {
		return bytes.Contains(fetch(c, "cold", offset, 1).RecordBatches, []byte(value))
	})
}

// snapshot copies a directory, and returns a function that puts the copy in its place.
func snapshot(t *testing.T, dir string) (restore func()) {
	saved := filepath.Join(t.TempDir(), "copy")
	must(t, os.CopyFS(saved, os.DirFS(dir)))
	return func() {
		must(t, os.RemoveAll(dir))
		must(t, os.Rename(saved, dir))
	}
}

// The embedded ZooKeeper is restored with the disk, so both histories have the same leader epochs.
func TestARestoredDiskKeepsWhatItAcknowledgedWithoutTheStore(t *testing.T) {
	for _, c := range []struct{ written, restarts int }{{2, 0}, {2, 1}, {6, 1}} {
		root := t.TempDir()
		b := start(t, 1, "rsm.config.storage.root="+root)
		create(raw.Dial(t, b.Addr), "cold", "retention.ms=-1 local.retention.ms=1")
		produceValues(t, b, "shared", 1)
		untilRemote(t, b, 1)
		b.Stop()
		restoreDisk := snapshot(t, filepath.Dir(b.Dir))
		b.Restart(t)
		produceValues(t, b, "former", 4)
		untilRemote(t, b, 5)
		b.Stop()

		restoreDisk()
		must(t, os.Rename(root, root+".away"))
		b.Restart(t)
		produceValues(t, b, "latter", c.written)
		for range c.restarts {
			b.Stop()
			b.Restart(t)
		}
		must(t, os.Rename(root+".away", root))
		untilRemote(t, b, int64(1+c.written))
		expectValue(t, b, 0, "shared")
		expectValue(t, b, 1, "latter")
		b.Stop()
	}
}

func TestAnOldCopyOfTheStoreIsReportedAndLeftUnchanged(t *testing.T) {
	root := t.TempDir()
	b := start(t, 1, "rsm.config.storage.root="+root)
	create(raw.Dial(t, b.Addr), "cold", "retention.ms=-1 local.retention.ms=1")
	real.Until(t, time.Minute, "there is a catalog", func() bool {
		found, _ := filepath.Glob(filepath.Join(root, "*/*/0/0/catalog"))
		return len(found) > 0
	})
	b.Stop()
	restoreOld := snapshot(t, root)
	b.Restart(t)
	produceValues(t, b, "remote", 3)
	untilRemote(t, b, 3)
	b.Stop()
	restoreNew := snapshot(t, root)

	restoreOld()
	before := files(t, root)
	b.Restart(t)
	b.untilStatus(t, "offsets 0-2 are neither local nor in")
	if b.Stop(); files(t, root) != before {
		t.Error("the old copy has changed")
	}
	restoreNew()
	b.Restart(t)
	expectValue(t, b, 0, "remote")
}
