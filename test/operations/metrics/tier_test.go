//go:build interop

package metrics

import (
	"path/filepath"
	"testing"
)

//tier:release runs a cluster to check a report
func TestUnusableRemoteStoreRaisesAnAlert(t *testing.T) {
	b := startBroker(t, 1, "remote.log.storage.system.enable=true", "inter.broker.protocol.version=3.9",
		"rsm.config.storage.root="+filepath.Join(t.TempDir(), "unmounted"))
	startPrometheus(t, []string{b.http}).awaitFiring(t, "BarnabasTieredStorageFailing", "")
}
