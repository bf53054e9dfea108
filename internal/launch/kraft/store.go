package kraft

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/quorum"
	"barnabas/internal/zk/znode"
)

// storeNames are the entries of keeper.dir, up to their first dot.
var storeNames = []string{keeper.QuorumSubdir, keeper.StoreSubdir, "secret", "spare", "snapshot", "lock"}

func (n *node) keeperDir() string { return n.Config.String("keeper.dir") }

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
		if stem, _, _ := strings.Cut(e.Name(), "."); slices.Contains(storeNames, stem) {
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
