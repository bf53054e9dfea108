// Package moved keeps a broker off the ZooKeeper that its cluster has moved away from.
//
// The former ZooKeeper still has the cluster id. A broker that started on it would lead a second
// cluster, and acknowledge writes that the first one truncates. So an import adds an id to
// znode.MovesPath, and each broker copies the latest id into its log directories.
//
// Only an external ZooKeeper must have the id. The embedded one may have been restored or rebuilt.
// The package has no state and no goroutine.
package moved

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/znode"
)

// file holds one id and a newline.
const file = ".barnabas_move"

// Recorded returns the id in a log directory, or "". An unreadable directory has none: it goes
// offline, and the others have the id too.
func Recorded(fsys vfs.FS, dir string) string {
	data, _ := layout.ReadIfPresent(fsys, filepath.Join(dir, file), layout.MaxSmallFile)
	return strings.TrimSpace(string(data))
}

// Check returns an error if the broker has moved away from its configured ZooKeeper. read returns the
// current data of znode.MovesPath, and is called only for a broker that has moved.
func Check(fsys vfs.FS, c *config.Broker, read func() ([]byte, error)) error {
	if c.EmbeddedKeeper() {
		return nil
	}
	for _, dir := range c.LogDirs() {
		id := Recorded(fsys, dir)
		if id == "" {
			continue
		}
		data, err := read()
		if err != nil {
			return err
		}
		ids, err := znode.DecodeMoves(data)
		if err != nil {
			return err
		}
		if !slices.Contains(ids, id) {
			return fmt.Errorf("this broker's metadata has moved with barnabas zookeeper import, and ZooKeeper (%s) has no record of that move (%s). "+
				"On its former ZooKeeper, the broker would lead a second cluster and lose writes. Start it with its new configuration, "+
				"or see docs/operate/migration/to-a-quorum.md#go-back. To override this check, stop all nodes and remove %s from each log directory",
				c.ZooKeeper(), id, file)
		}
	}
	return nil
}

// Record writes the latest id in the data of znode.MovesPath to the log directories that lack it.
func Record(fsys vfs.FS, dirs []string, data []byte) error {
	ids, err := znode.DecodeMoves(data)
	if err != nil || len(ids) == 0 {
		return err
	}
	latest := ids[len(ids)-1]
	for _, dir := range dirs {
		if Recorded(fsys, dir) != latest {
			err = errors.Join(err, vfs.WriteFileAtomic(fsys, filepath.Join(dir, file), []byte(latest+"\n"), 0o644, true))
		}
	}
	return err
}
