package replica

import (
	"bytes"
	"log/slog"
	"sync/atomic"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// smallDisk is full until there is room.
type smallDisk struct {
	vfs.FS
	room atomic.Bool
}

func (d *smallDisk) Free(string) (free, total int64, err error) {
	if d.room.Load() {
		free = 1 << 40
	}
	return free, 1 << 40, nil
}

// The log tells of a full disk once: a line for each partition and each try would
// fill it further.
func TestAFollowerWaitsQuietlyForDiskSpace(t *testing.T) {
	s, d := newScripted(t), &smallDisk{FS: vfs.OS}
	m := followingOn(t, d, t.TempDir(), s, config.LatestIBP)
	var lines bytes.Buffer
	m.o.Logger = slog.New(slog.NewTextHandler(&lines, nil))
	until(t, func() bool { return len(m.o.Storage.FullDirs()) > 0 }, func() string { return "the disk is not full" })
	s.append(1, "a")
	s.lead(m, 0)
	tries := 0
	s.untilFetches(func(r *kmsg.FetchRequest) bool {
		if len(r.Topics) > 0 {
			tries++
		}
		return tries == 5
	})
	d.room.Store(true)
	s.untilCopied(m, 0)
	m.Close()
	if got := lines.String(); got != "" {
		t.Errorf("after %d tries the log says\n%s", tries, got)
	}
}
