package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

func TestTheLogOfAnOlderTopicIsSetAside(t *testing.T) {
	dir := t.TempDir()
	c, err := config.NewBroker(map[string]string{"broker.id": "1", "log.dirs": dir, "zookeeper.connect": "unused:1"})
	if err != nil {
		t.Fatal(err)
	}
	m, err := Open(Options{Dirs: []string{dir}, Config: c, BrokerID: 1, ClusterID: "c"})
	if err != nil {
		t.Fatal(err)
	}
	tp, old, now := wire.TopicPartition{Topic: "t"}, wire.NewUUID(), wire.NewUUID()
	first, err := m.Create(tp, old, nil)
	must(t, err)
	fillMovable(t, first)
	long := time.Hour
	for what, at := range map[string]struct {
		id      wire.UUID
		created time.Time
	}{
		"its own id":                    {old, time.Now().Add(long)},
		"a topic without an id":         {wire.UUID{}, time.Now().Add(long)},
		"a topic that is older than it": {now, time.Now().Add(-long)},
	} {
		if partDir, err := m.SetAside(tp, at.id, at.created); partDir != "" || err != nil {
			t.Errorf("%s: SetAside = %q, %v; want the log left in place", what, partDir, err)
		}
	}
	partDir, err := m.SetAside(tp, now, time.Now().Add(long))
	if err != nil || !strings.HasPrefix(filepath.Base(partDir), "t.") || !strings.HasSuffix(partDir, ".stray-0") {
		t.Fatalf("SetAside = %q, %v; want a directory t.*.stray-0", partDir, err)
	}
	if _, err := os.Stat(filepath.Join(partDir, "partition.metadata")); err != nil {
		t.Error(err)
	}
	l, err := m.Create(tp, now, nil)
	if err != nil || l.EndOffset() != 0 || l.TopicID() != now {
		t.Errorf("the new log: %v", err)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	if m, err = Open(Options{Dirs: []string{dir}, Config: c, BrokerID: 1, ClusterID: "c"}); err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	if l, ok := m.Log(tp); !ok || l.TopicID() != now {
		t.Error("after a restart the old log is back")
	}
}

func TestAnEmptyLogOfAnotherTopicIsSetAsideHoweverYoung(t *testing.T) {
	m := open(t, options(t, vfs.NewMem(), newClock()))
	defer m.Close()
	_, err := m.Create(tp0, wire.NewUUID(), nil)
	must(t, err)
	if dir, err := m.SetAside(tp0, wire.NewUUID(), time.Now().Add(-time.Hour)); dir == "" || err != nil {
		t.Errorf("SetAside = %q, %v; want a directory", dir, err)
	}
}

// A copy that can't be taken away is the business of its own directory.
func TestATopicIsDeletedWhileItsCopyCanNotBeTakenAway(t *testing.T) {
	var broken atomic.Bool
	c := newClock()
	fsys := vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
		if broken.Load() && strings.HasPrefix(name, "/b") {
			return syscall.EROFS
		}
		return nil
	})
	m, l := movable(t, fsys, c)
	defer m.Close()
	fillMovable(t, l)
	must(t, m.Move(tp0, "/b"))
	broken.Store(true)
	must(t, m.Delete(tp0))
	if !errors.Is(l.Err(), ErrClosed) || list(t, fsys, "/a")["t-0"] || m.Dirs()[1].Err == nil {
		t.Errorf("log error = %v, entries of /a = %v, directories = %v; want ErrClosed, no t-0 and /b offline", l.Err(), list(t, fsys, "/a"), m.Dirs())
	}
	l, err := m.Create(tp0, wire.UUID{8}, nil)
	must(t, err)
	if m.Dirs()[0].Err != nil || l.EndOffset() != 0 {
		t.Errorf("directories = %v, end offset of the new log = %d; want /a online and 0", m.Dirs(), l.EndOffset())
	}
}

// Somebody has removed the directory by hand, to be rid of the topic.
func TestATopicIsDeletedWhoseDirectoryHasGone(t *testing.T) {
	mem := vfs.NewMem()
	m := open(t, options(t, mem, newClock()))
	create(t, m, nil)
	must(t, mem.RemoveAll(part))
	if err := m.Delete(tp0); err != nil || m.Dirs()[0].Err != nil {
		t.Errorf("Delete = %v, directories = %v; want no error and the directory online", err, m.Dirs())
	}
	must(t, m.Close())
}

// A directory in the way is no failure of the disk.
func TestADirectoryInTheWayFailsThePartitionAlone(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	defer m.Close()
	must(t, mem.Mkdir(part, 0o755))
	if _, err := m.Create(tp0, wire.UUID{8}, nil); !errors.Is(err, fs.ErrExist) || m.Dirs()[0].Err != nil {
		t.Errorf("Create error = %v, directories = %v; want ErrExist and the directory online", err, m.Dirs())
	}
}
