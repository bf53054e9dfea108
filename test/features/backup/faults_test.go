//go:build interop

package backup

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/internal/backup"
	"barnabas/internal/broker"
	"barnabas/internal/bucket/memory"
	"barnabas/internal/config"
	"barnabas/internal/protocol/command"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"
)

func TestStoreThatFailsDelaysAndRepeats(t *testing.T) {
	t.Parallel()
	store := memory.New()
	c := fixture.UserOf(t, "127.0.0.1:"+real.FreePort(t))
	var mu sync.Mutex
	rng, failure := rand.New(rand.NewPCG(testseed.New(t), 0)), errors.New("injected")
	faults := [20]memory.Fault{
		{Err: failure}, {Err: failure, Applied: true}, {Err: failure, Late: 20 * time.Millisecond},
		{Repeat: true}, {Delay: 20 * time.Millisecond}, {Late: 50 * time.Millisecond},
	}
	store.SetFaults(func(memory.Op, string) memory.Fault {
		mu.Lock()
		defer mu.Unlock()
		return faults[rng.IntN(len(faults))]
	})
	properties, err := config.NewBroker(map[string]string{
		"listeners": "PLAINTEXT://" + c.Bootstrap, "log.dirs": t.TempDir(), "keeper.dir": t.TempDir(),
		"keeper.listen": "127.0.0.1:" + real.FreePort(t),
	})
	fixture.Check(t, err)
	b, err := broker.Start(t.Context(), broker.Options{
		Config: properties, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		Backup: &backup.Settings{Store: store, Location: "memory", Secret: secret},
	})
	fixture.Check(t, err)
	defer func() { fixture.Check(t, b.Stop()) }()
	c.Run("topics create --topic t --config segment.bytes=1000000")
	k := c.Client()
	for i := range 100 {
		c.Send(k, "t", 0, fmt.Sprint(i, "=", strings.Repeat("x", i*2000)))
		fixture.Check(t, command.CallController(c.Context(), k, backup.NowCommand, time.Time{}, new(backup.NowResponse)))
	}
	store.SetFaults(nil)
	takeSnapshot(c)

	// The deletion takes a snapshot of its own.
	c.Send(k, "t", 0, "last=1")
	want := c.Read("t", 0)
	c.Run("topics delete --topic t")
	takeSnapshot(c)
	snapshots := slices.DeleteFunc(store.Keys(), func(key string) bool { return !strings.Contains(key, "/snapshots/") })
	store.Corrupt(slices.Max(snapshots))
	fixture.Contains(t, c.Run("restore --topic t"), "newest snapshot is corrupt")
	equalAndNotEmpty(t, c.Read("t", 0), want)
}

func TestStoreThatGoesBackInTime(t *testing.T) {
	c, b, root := single(t)
	c.Run("topics create --topic t")
	c.Produce("t", "a=1")
	takeSnapshot(c.User)

	// A running node's uploads come and go during the copy. It does run when the copy is put back.
	b.Stop()
	saved := t.TempDir()
	fixture.Check(t, os.CopyFS(saved, os.DirFS(root)))
	b.Restart(t)

	c.Produce("t", "b=2")
	newest := func() string {
		takeSnapshot(c.User)
		all, err := filepath.Glob(root + "/barnabas-backup/*/snapshots/*")
		fixture.Check(t, err)
		return slices.Max(all)
	}
	for range 4 {
		takeSnapshot(c.User)
	}
	before := newest()
	fixture.Check(t, os.Rename(root, filepath.Join(t.TempDir(), "lost")))
	fixture.Check(t, os.Rename(saved, root))
	c.Produce("t", "c=3")
	if after := newest(); after < before {
		t.Errorf("the newest snapshot went from %s to %s", before, after)
	}
	c.Fails("restore --topic t --as restored --time 1d", "no snapshot from")
	c.Run("restore --topic t --as restored")
	fixture.Equal(t, c.Read("restored", 0), "0:a=1", "1:b=2", "2:c=3")
}

//tier:release runs a cluster to check a report
func TestCheckConfigWarnsOfAnUnsuitableDirectory(t *testing.T) {
	dir := t.TempDir()
	file := fixture.PropertiesFile(t, secret, "log.dirs="+dir, "backup.storage.root="+dir+"/backup", "keeper.dir="+t.TempDir(),
		"keeper.listen=", "listeners=PLAINTEXT://127.0.0.1:"+real.FreePort(t))
	out, errOut, err := real.Try(t, time.Minute, exec.Command(real.Binary(t), "check-config", file))
	fixture.Check(t, err)
	fixture.Contains(t, out+errOut, "create or mount", "within log.dirs")
}
