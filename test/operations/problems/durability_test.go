//go:build interop

package problems

import (
	"os"
	"path/filepath"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestGapsInDurabilityShowEverywhereAndClear(t *testing.T) {
	t.Parallel()
	store := filepath.Join(t.TempDir(), "backup")
	fixture.Check(t, os.Mkdir(store, 0o700))
	allButOneFsync := func(t testing.TB, n *fixture.Node) {
		if n.ID == 3 {
			fixture.WithoutFsync(t, n)
		}
	}
	o := observe(t, 3, allButOneFsync, fixture.With(roomyDisk, real.PatientPeers,
		"default.replication.factor=3", "min.insync.replicas=2",
		"backup.encryption.secret=0123456789abcdef", "backup.storage.root="+store, "backup.max.lag.ms=3600000",
	))
	o.run([]problemCase{{
		codes: []string{"topic-no-spare-replica"}, state: "healthy",
		cause: func(o observer) { o.Run("topics create --topic pair --replication-factor 2") },
	}, {
		codes: []string{"backup-missing"}, state: "degraded",
		cause: func(o observer) {
			o.Run("backup now")
			fixture.Check(t, os.Rename(store, store+".unmounted"))
			fixture.Check(t, os.Mkdir(store, 0o700))
		},
		cure: func(observer) {
			fixture.Check(t, os.RemoveAll(store))
			fixture.Check(t, os.Rename(store+".unmounted", store))
		},
	}, {
		codes: []string{"fsync-differs"}, state: "healthy",
		cause: func(observer) {}, // they differ from the start
		check: func(o observer, _ status) {
			// A rolling restart that turns fsync on waits in this way.
			fixture.Contains(t, o.Run("status --wait=1m"), "log.flush.visible.topics is .* on brokers [1 2], none on brokers [3]")
		},
		cure: func(o observer) {
			n := o.Node(3)
			n.Stop()
			fixture.With("log.flush.visible.topics=.*")(t, n)
			o.Start(n)
		},
	}})
}
