package setaside

import (
	"log/slog"
	"os"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/logburst"
	"barnabas/internal/sys/vfs"
)

func TestAHeldFileExpiresOnlyAfterItsRelease(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	f := layout.SetAsideFile{Partition: wire.TopicPartition{Topic: "t"}, Time: time.UnixMilli(1), Last: 9, Held: true}
	must(Name(vfs.OS, dir, &f))
	must(os.WriteFile(f.Path, []byte("records"), 0o600))
	restartAndExpire := func() *List {
		entries, err := os.ReadDir(dir)
		must(err)
		l := new(List)
		l.Load(dir, entries)
		l.Expire(vfs.OS, logburst.New(slog.New(slog.DiscardHandler), 1), time.Now(), 0)
		return l
	}
	l := restartAndExpire()
	held := l.Held()
	if len(held) != 1 {
		t.Fatalf("held files = %+v, want 1", held)
	}
	must(l.Release(vfs.OS, held[0]))
	var stats Stats
	l.Count(&stats)
	if len(l.Held()) > 0 || stats.Files != 1 {
		t.Fatalf("after the release: held %+v of %+v", l.Held(), stats)
	}
	restartAndExpire()
	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		t.Errorf("%s did not expire", entries[0].Name())
	}
}
