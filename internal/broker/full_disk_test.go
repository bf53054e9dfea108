package broker

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/sys/vfs"
)

// noFreeSpace is a disk on which only the blocks that files already have can take a write.
type noFreeSpace struct{ vfs.FS }

func (noFreeSpace) Free(string) (free, total int64, err error) { return 0, 1 << 30, nil }

func TestAStartOnAFullDiskNamesTheCauseAndTheRemedy(t *testing.T) {
	var commits atomic.Int32
	for name, isFull := range map[string]func(vfs.Op, string) bool{
		"no room for a directory": func(op vfs.Op, _ string) bool { return op == vfs.OpMkdir },
		"room for only the session": func(op vfs.Op, path string) bool {
			if op == vfs.OpSync && strings.HasSuffix(path, "log.1") {
				commits.Add(1)
			}
			return op == vfs.OpWrite && commits.Load() > 0
		},
	} {
		c, err := config.NewBroker(map[string]string{
			"log.dirs": t.TempDir(), "keeper.dir": t.TempDir(), "keeper.listen": "", "listeners": "PLAINTEXT://127.0.0.1:0",
		})
		if err != nil {
			t.Fatal(err)
		}
		disk := vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, path string, _ int) error {
			if isFull(op, path) {
				return syscall.ENOSPC
			}
			return nil
		})
		var log logged
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		b, err := Start(ctx, Options{Config: c, FS: noFreeSpace{disk}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		cancel()
		if err == nil {
			err = errors.Join(errors.New("it started"), b.Stop())
		}
		if !strings.Contains(err.Error(), "is full: free some space") {
			t.Errorf("%s: startup error = %v, want one that says the disk is full and to free some space", name, err)
		}
		if log.has("transaction log write failed") && !log.has("free some space") {
			t.Errorf("%s: nothing explains a startup that waits:\n%s", name, log.take())
		}
	}
}
