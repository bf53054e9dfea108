//go:build interop

package tier

import (
	"path/filepath"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/tier"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"
)

// KAFKA-20609
//
//tier:release runs a cluster for a rarer case
func TestAFutureTimestampKeepsNoLocalSegment(t *testing.T) {
	t.Parallel()
	b := start(t, 1, "rsm.config.storage.root="+t.TempDir())
	c := raw.Dial(t, b.Addr)
	create(c, "cold", "local.retention.ms=500 retention.ms=-1 segment.bytes=100")
	produceValues(t, b, "first", 1)
	builder := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
	builder.Append(time.Now().Add(50*time.Minute).UnixMilli(), nil, []byte("future"))
	batch, err := builder.Build()
	must(t, err)
	if code := produce(c, "cold", batch).ErrorCode; code != 0 {
		t.Fatalf("produce error code = %d, want 0", code)
	}
	produceValues(t, b, "later", 3)
	untilRemote(t, b, 4)
	expectValue(t, b, 1, "future")
}

// The restored metadata has the topic with tiering off, and the store has what was uploaded after that.
func TestTurningTieringOffAgainAfterARestoreDeletesNothing(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	b := start(t, 1, "rsm.config.storage.root="+root)
	set := func(configs string) {
		fixture.UserOf(t, b.Addr).Run("configs --alter --topic cold --add-config " + configs)
	}
	const off = "remote.storage.enable=false,remote.log.delete.on.disable=true"
	create(raw.Dial(t, b.Addr), "cold", "local.retention.ms=1 retention.ms=-1")
	set(off)
	produceValues(t, b, "old", 1)
	b.Stop()
	restore := snapshot(t, filepath.Dir(b.Dir))
	b.Restart(t)
	set("remote.storage.enable=true")
	produceValues(t, b, "new", 2)
	untilRemote(t, b, 3)
	b.Stop()

	restore()
	b.Restart(t)
	set(off)
	takeOver(t, b)
	set(off)
	set("remote.storage.enable=true")
	expectValue(t, b, 2, "new")

	set(off) // now it is meant
	real.Until(t, time.Minute, "the objects are deleted", func() bool {
		objects, err := filepath.Glob(filepath.Join(root, tier.Prefix, "*", "*", "*", "*"))
		return err == nil && len(objects) == 0
	})
}
