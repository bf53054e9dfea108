//go:build interop

package storage

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"barnabas/internal/storage"
	"barnabas/internal/sys/vfs"
	"barnabas/test/support/real"
)

// A remount may have dropped unsynced writes. A new bind mount, which a container gets
// at every start, has not.
func TestOnlyARemountDistrustsTheLogsOfAKilledBroker(t *testing.T) {
	d := newDisk(t, 128)
	b := real.Barnabas(t, 1, "log.dirs="+filepath.Join(d.mount, "log"))
	b.Kill()
	distrusted := func(mount string) bool {
		s, err := storage.TakeSurvey(vfs.OS, []string{filepath.Join(mount, "log")}, vfs.BootID())
		if err != nil {
			t.Fatal(err)
		}
		return s.Distrusted()
	}
	bind := t.TempDir()
	real.Run(t, time.Minute, exec.Command("mount", "--bind", d.mount, bind))
	t.Cleanup(func() { _ = exec.Command("umount", bind).Run() })
	if distrusted(d.mount) || distrusted(bind) {
		t.Error("distrusted although the page cache survived")
	}
	real.Run(t, time.Minute, exec.Command("umount", bind))
	d.losePower(d.image)
	if !distrusted(d.mount) {
		t.Error("the logs are trusted after a remount, want them distrusted")
	}
}
