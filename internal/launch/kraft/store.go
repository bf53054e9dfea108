package kraft

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"regexp"
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/storage/layout"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/quorum"
	"barnabas/internal/zk/znode"
)

// The whole names of what a store puts into keeper.dir. Anything else there may be Kafka's.
var (
	storeFile = regexp.MustCompile(`^(lock|secret|secret\.new|spare|snapshot\.new|version-2\.tmp)$`)
	storeDir  = regexp.MustCompile(`^(quorum|quorum\.new|quorum\.old|version-2|version-2\.before-quorum(\.\d+)?)$`)
)

func isOfStore(e fs.DirEntry) bool {
	return storeDir.MatchString(e.Name()) || !e.IsDir() && storeFile.MatchString(e.Name())
}

func (n *node) keeperDir() string { return n.Config.String("keeper.dir") }

// checkKeeperDir rejects a place where the store and a partition would be taken for each other. In
// a log directory, the store's "version-2" is partition 2 of the topic "version".
func (n *node) checkKeeperDir() error {
	dir := filepath.Clean(n.keeperDir())
	_, namesPartition := layout.ParsePartitionDir(filepath.Base(dir))

	const remedy = "choose another keeper.dir, such as its default, the subdirectory " + config.KeeperSubdirectory + " of a log directory"
	switch {
	case n.Config.BrokerOnly():
	case exists(n.FS, dir, layout.MetaFile):
		return fmt.Errorf("keeper.dir %s is a log directory: %s", dir, remedy)
	case (namesPartition || filepath.Base(dir) == metadataLog) && exists(n.FS, filepath.Dir(dir), layout.MetaFile):
		return fmt.Errorf("keeper.dir %s is named like a partition of its log directory: %s", dir, remedy)
	}
	return nil
}

// readStore returns the content of keeper.dir, or nil. It fails if that is in use, or does not
// stem from this node's import.
func (n *node) readStore(clusterID string) (st *keeper.State, err error) {
	dir := n.keeperDir()
	switch {
	case n.Config.BrokerOnly():
	case quorum.IsDir(n.FS, dir):
		st, err = quorum.ReadState(n.FS, dir)
	case exists(n.FS, dir):
		st, err = n.readSingleStore()
	}
	switch {
	case errors.Is(err, keeper.ErrLocked):
		return nil, fmt.Errorf("%s is in use: stop the node first", dir)
	case err != nil && n.stage != interrupted: // which may have removed a part of it
		return nil, fmt.Errorf("keeper.dir %s is unreadable; to continue without it, move it away: %w", dir, err)
	case st == nil:
		return nil, nil
	}
	id, _ := znode.DecodeClusterID(st.Data(znode.ClusterIDPath))
	if n.stage == notImported || id != clusterID {
		return nil, fmt.Errorf("keeper.dir %s already holds other data: move it away, or choose another keeper.dir", dir)
	}
	return st, nil
}

func (n *node) readSingleStore() (st *keeper.State, err error) {
	if exists(n.FS, n.keeperDir(), "lock") {
		lock, err := keeper.Lock(n.FS, n.keeperDir())
		if err != nil {
			return nil, err
		}
		defer lock.Close()
	}
	if exists(n.FS, n.keeperDir(), keeper.StoreSubdir) {
		st, _, err = keeper.ReadStore(n.FS, n.keeperDir(), "", slog.New(slog.DiscardHandler))
	}
	return st, err
}

// hasServed reports whether a broker has become the controller.
func hasServed(st *keeper.State) bool {
	if st == nil {
		return false
	}
	epoch, _ := znode.DecodeControllerEpoch(st.Data(znode.ControllerEpochPath))
	return epoch != controllerEpoch
}

// removeStore removes what readStore has accepted.
func (n *node) removeStore() error {
	if n.Config.BrokerOnly() {
		return nil
	}

	dir := n.keeperDir()
	entries, err := n.FS.ReadDir(dir)
	if err != nil {
		return ignoreMissing(err)
	}
	for _, e := range entries {
		if isOfStore(e) {
			err = cmp.Or(err, n.FS.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}

	// Kafka does not start with a foreign directory among its partitions. Elsewhere it may be a mount point.
	parent := filepath.Dir(dir)
	if err != nil || !slices.ContainsFunc(n.dirs, func(d string) bool { return filepath.Clean(d) == parent }) {
		return cmp.Or(err, n.FS.SyncDir(dir))
	}
	return cmp.Or(n.FS.Remove(dir), n.FS.SyncDir(parent))
}
