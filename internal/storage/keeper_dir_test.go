package storage

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

var versionTwo = wire.TopicPartition{Topic: "version", Partition: 2}

func openBesideKeeper(t *testing.T, fsys vfs.FS, properties map[string]string, dirs ...string) *Manager {
	o := options(t, fsys, newClock())
	var err error
	o.Config, err = config.NewBroker(properties)
	must(t, err)
	o.Dirs = dirs

	m := open(t, o)
	t.Cleanup(func() { must(t, m.Close()) })
	return m
}

func TestTheEmbeddedZooKeepersDirectoryIsNoPartition(t *testing.T) {
	for keeperDir, tp := range map[string]wire.TopicPartition{
		"logs":               versionTwo,
		"link":               versionTwo,
		"logs/keeper-1":      {Topic: "keeper", Partition: 1},
		"logs/node-0/keeper": {Topic: "node", Partition: 0},
	} {
		t.Run(keeperDir, func(t *testing.T) {
			root := t.TempDir()
			logs, data := filepath.Join(root, "logs"), filepath.Join(root, keeperDir, "version-2")
			must(t, os.Mkdir(logs, 0o755))
			must(t, os.Symlink(logs, filepath.Join(root, "link")))
			must(t, os.MkdirAll(data, 0o755))
			must(t, os.WriteFile(filepath.Join(data, "log.1"), []byte("metadata"), 0o644))
			m := openBesideKeeper(t, vfs.OS, map[string]string{"keeper.dir": filepath.Dir(data)}, logs)

			if _, err := m.Create(tp, wire.NewUUID(), nil); err == nil || !strings.Contains(err.Error(), "keeper.dir") {
				t.Errorf("error of the creation = %v, want one that names keeper.dir", err)
			}
			if err := m.Delete(tp); !errors.Is(err, ErrNotFound) {
				t.Errorf("error of the deletion = %v, want ErrNotFound", err)
			}
			m.Tick(m.o.Now().Add(time.Hour))
			if entries, err := os.ReadDir(data); len(entries) != 1 || entries[0].Name() != "log.1" {
				t.Errorf("ZooKeeper's files = %v (%v), want only log.1", entries, err)
			}
		})
	}
}

func TestAPartitionNamedLikeZooKeepersDirectoryGoesElsewhere(t *testing.T) {
	m := openBesideKeeper(t, vfs.NewMem(), map[string]string{"keeper.dir": "/d"}, "/d", "/e")
	must(t, m.Prefer(versionTwo, "/d"))
	l, err := m.Create(versionTwo, wire.NewUUID(), nil)
	must(t, err)

	if got := l.path(); got != "/e/version-2" {
		t.Errorf("the partition's directory = %s, want /e/version-2", got)
	}
	if err := m.Move(versionTwo, "/d"); err == nil || !strings.Contains(err.Error(), "keeper.dir") {
		t.Errorf("error of the move = %v, want one that names keeper.dir", err)
	}
}

func TestNoNameIsReservedUnlessZooKeeperUsesIt(t *testing.T) {
	for _, properties := range []map[string]string{
		{"keeper.dir": "/d/" + config.KeeperSubdirectory},
		{"keeper.dir": "/d", "zookeeper.connect": "zookeeper.invalid:2181"},
	} {
		if _, err := openBesideKeeper(t, vfs.NewMem(), properties, "/d").Create(versionTwo, wire.NewUUID(), nil); err != nil {
			t.Errorf("error of the creation with %v = %v, want none", properties, err)
		}
	}
}

// Releases before 0.10.1 loaded that directory as a partition, and gave it an empty segment even without the topic.
func TestAPartitionWithRecordsInZooKeepersDirectoryDoesNotRestartEmpty(t *testing.T) {
	for content, wantRejected := range map[string]bool{"": false, "records": true} {
		mem := vfs.NewMem()
		must(t, mem.MkdirAll("/d/version-2", 0o755))
		must(t, vfs.WriteFile(mem, "/d/version-2/log.1", []byte("metadata"), 0o644))
		must(t, vfs.WriteFile(mem, "/d/version-2/00000000000000000000.log", []byte(content), 0o644))
		m := openBesideKeeper(t, mem, map[string]string{"keeper.dir": "/d"}, "/d", "/e")

		_, err := m.Create(versionTwo, wire.NewUUID(), nil)
		if !wantRejected {
			must(t, err)
		} else if err == nil || !strings.Contains(err.Error(), "/d/version-2 has records") {
			t.Errorf("error of the creation = %v, want one that says where the records are", err)
		}
	}
}
