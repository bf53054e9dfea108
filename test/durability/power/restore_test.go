//go:build interop

package power

import (
	"testing"

	"barnabas/test/support/fixture"
)

func TestRestoredOffsetsSurviveAPowerLoss(t *testing.T) {
	store := []string{"backup.encryption.secret=0123456789abcdef", "backup.storage.root=" + t.TempDir()}
	original := fixture.Start(t, 1, fixture.With(store...))
	original.CreateTopic("orders", 1)
	original.Produce("orders", "a=1", "b=2")
	original.Commit("billing", "orders", 0, 1)
	original.Run("backup now")

	restored := fixture.Start(t, 1, fixture.OnDisks(diskMegabytes), fixture.WithoutFsync)
	restored.Run("restore --from " + fixture.PropertiesFile(t, store...))
	restored.LosePower(restored.Nodes...)
	restored.Start(restored.Nodes...)
	fixture.Equal(t, restored.Read("orders", 0), "0:a=1", "1:b=2")
	restored.AwaitCommitted("billing", "orders", 1)
}
