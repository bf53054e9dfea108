package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
)

// The embedded ZooKeeper keeps its data in keeper.dir/version-2. In a log directory, that is also the name of
// partition 2 of the topic "version", and keeper.dir itself may have a name such as keeper-1. Such an entry never
// enters the table of logs, so nothing renames or removes it (invariant 43).
const keeperDataDir = "version-2"

// findKeeperEntry returns the entry of the directory that leads to the embedded ZooKeeper's data, if it is
// named like a partition. Otherwise it returns "".
func (d *logDir) findKeeperEntry(c *config.Broker) (string, error) {
	if !c.EmbeddedKeeper() || c.BrokerOnly() {
		return "", nil
	}
	path, err := filepath.Abs(filepath.Join(c.String("keeper.dir"), keeperDataDir))
	if err != nil {
		return "", err
	}

	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		name := filepath.Base(path)
		if _, ok := layout.ParsePartitionDir(name); ok && d.hasPath(filepath.Dir(path)) {
			return name, nil
		}
	}
	return "", nil
}

// hasPath reports whether an absolute path leads to the directory, perhaps through a link or another mount.
func (d *logDir) hasPath(path string) bool {
	if path == d.Path() {
		return true
	}
	other, err := d.FS().Stat(path)
	if err != nil {
		return false
	}
	own, err := d.FS().Stat(d.Path())
	return err == nil && os.SameFile(own, other)
}

// belongsToKeeper reports whether an entry of the directory is reserved for the embedded ZooKeeper.
func (d *logDir) belongsToKeeper(name string) bool {
	return name == d.keeperEntry || d.ignoresCase && strings.EqualFold(name, d.keeperEntry)
}

// checkKeeperEntry fails if a partition would get the embedded ZooKeeper's directory.
func (d *logDir) checkKeeperEntry(tp wire.TopicPartition) error {
	if !d.belongsToKeeper(tp.String()) {
		return nil
	}
	return fmt.Errorf("%s belongs to the embedded ZooKeeper (keeper.dir) and cannot hold a partition; leave it there, "+
		"and reassign %s to another broker or delete topic %s", filepath.Join(d.Path(), d.keeperEntry), tp, tp.Topic)
}

// checkNoRecordsInKeeperEntry fails if a release before 0.10.1 has stored a partition's records in the embedded
// ZooKeeper's directory. A new log in another log directory would hide them, and reuse their offsets.
func (d *logDir) checkNoRecordsInKeeperEntry(tp wire.TopicPartition) error {
	if !d.belongsToKeeper(tp.String()) {
		return nil
	}
	path := filepath.Join(d.Path(), d.keeperEntry)
	entries, err := d.FS().ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), layout.LogSuffix) {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		if info.Size() > 0 {
			return fmt.Errorf("%s has records of %s, but belongs to the embedded ZooKeeper (keeper.dir); "+
				"to separate them, see docs/reference/limits.md#keeperdir-among-the-partitions", path, tp)
		}
	}
	return nil
}
