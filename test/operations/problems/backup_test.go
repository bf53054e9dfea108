//go:build interop && release

package problems

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func storeAt(root string) []string {
	return []string{"backup.encryption.secret=0123456789abcdef", "backup.storage.root=" + root}
}

func TestEachProblemOfBackupsAndSchemasShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	o := observe(t, 1, fixture.WithRegistry(), fixture.With(storeAt(root)...),
		fixture.With(roomyDisk, "schema.registry.guard.enable=false"))
	n := o.Node(1)
	const registryZnode = "/barnabas_registry"
	var ownership string
	mounted := filepath.Join(root, "barnabas-backup")
	unmounted := filepath.Join(t.TempDir(), "unmounted")
	o.run([]problemCase{{
		codes: []string{"schemas-lost"}, state: "degraded",
		cause: func(o observer) {
			schema := filepath.Join(t.TempDir(), "order.avsc")
			write(t, schema, []byte(`"long"`))
			producer := o.Command("console-producer --topic orders --property value.format=schema --property value.schema.file=" + schema)
			producer.Stdin = strings.NewReader("1999\n")
			real.Run(t, patience, producer)
			o.Run("backup now")
			o.Run("topics delete --topic _schemas")
		},
	}, {
		codes: []string{"check-failed"}, state: "degraded",
		cause: func(o observer) {
			o.Await("schemas list", "orders-value")
			printed := zooKeeperShell(t, n, "get", registryZnode)
			ownership = printed[strings.Index(printed, "{") : strings.LastIndex(printed, "}")+1]
			zooKeeperShell(t, n, "set", registryZnode, "malformed")
			o.restart()
		},
		cure: func(observer) { zooKeeperShell(t, n, "set", registryZnode, ownership) },
	}, {
		codes: []string{"backup-late"}, state: "degraded",
		cause: func(o observer) {
			o.Run("backup now")
			n.Stop()
			fixture.Check(t, os.Rename(mounted, unmounted))
			n.Properties = append(n.Properties, "backup.max.lag.ms=3000")
			o.Start(n)
		},
		cure: func(observer) { fixture.Check(t, os.Rename(unmounted, mounted)) },
	}})
	n.Stop()

	observe(t, 1, fixture.With(roomyDisk)).run([]problemCase{{
		codes: []string{"restore-retention-paused"}, state: "healthy",
		cause: func(o observer) { o.Run("restore --from " + fixture.PropertiesFile(t, storeAt(root)...)) },
	}})
}
