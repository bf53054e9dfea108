// Package zkmove keeps a broker off the ZooKeeper that its cluster has moved away from.
//
// The former ZooKeeper still has the cluster id. A broker that started on it would lead a second
// cluster, and acknowledge writes that the first one truncates. So an import adds an id to
// znode.MovesPath, and each broker copies the latest id into its log directories.
//
// A broker that ran on the former ZooKeeper after the import would make the import stale. So an
// unused import in a log directory counts like a recorded id.
//
// Only an external ZooKeeper must have the id. The embedded one may have been restored or rebuilt.
// The package has no state and no goroutine.
package zkmove

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/keeper"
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

// imported returns the latest id in a store that no server has used yet, or "". An unreadable store
// has none, because no node can start on it either.
func imported(fsys vfs.FS, store string) string {
	st, used, err := keeper.ReadStore(fsys, store, "", slog.New(slog.DiscardHandler))
	if err != nil || st == nil || used {
		return ""
	}
	ids, err := znode.DecodeMoves(st.Data(znode.MovesPath))
	if err != nil || len(ids) == 0 {
		return ""
	}
	return ids[len(ids)-1]
}

// Check returns an error if the broker has moved away from its configured ZooKeeper. read returns the
// current data of znode.MovesPath, and is called only for a broker that has an id.
func Check(fsys vfs.FS, c *config.Broker, read func() ([]byte, error)) error {
	if c.EmbeddedKeeper() {
		return nil
	}

	for _, dir := range c.LogDirs() {
		id := Recorded(fsys, dir)
		store := filepath.Join(dir, config.KeeperSubdirectory)
		pending := imported(fsys, store)
		if id == "" && pending == "" {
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

		if id != "" && !slices.Contains(ids, id) {
			return fmt.Errorf("this broker's metadata has moved with barnabas zookeeper import, and ZooKeeper (%s) has no record of that move (%s). "+
				"On its former ZooKeeper, the broker would lead a second cluster and lose writes. Start it with its new configuration, "+
				"or see docs/operate/migration/to-a-quorum.md#go-back. If this ZooKeeper holds an export, zookeeper.connect must have no chroot. "+
				"To override this check, stop all nodes and remove %s from each log directory. "+
				"Then follow docs/recover/older-metadata.md before any broker starts, since an old retention can delete records",
				c.ZooKeeper(), id, file)
		}
		if pending != "" && !slices.Contains(ids, pending) {
			return fmt.Errorf("%s holds an unused import, which would become stale if this broker ran on ZooKeeper (%s). "+
				"If any broker has run there since the import, or to abandon the move, move that directory away. "+
				"Otherwise start this broker with its new configuration. See docs/operate/migration/to-a-quorum.md#go-back",
				store, c.ZooKeeper())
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
