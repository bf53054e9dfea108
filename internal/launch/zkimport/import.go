// Package zkimport copies the files of a stopped ZooKeeper server into a store of the embedded one.
//
// A takeover copies the whole tree with its sessions, so that brokers can keep running. A move copies
// the subtree of one stopped cluster, and adds an id to znode.MovesPath. Both read files and no running
// server, because brokers rely on the versions and times of znodes, which no client can set.
//
// Every check precedes the first write, and the source is never changed. The package has no goroutine.
package zkimport

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// Options are the arguments of Import.
type Options struct {
	Source keeper.Source
	Dir    string    // of the new store
	LogDir string    // a log directory of this node; by default, the parent of Dir
	Chroot string    // of the cluster that moves, or "" for a takeover
	Notes  io.Writer // is told what the source holds
}

// Import creates the store.
func Import(o Options) (keeper.Moved, error) {
	if o.Chroot != "" {
		if err := zookeeper.ValidatePath(o.Chroot); err != nil {
			return keeper.Moved{}, fmt.Errorf("--chroot takes the path at the end of zookeeper.connect, such as /kafka, or / for none: %w", err)
		}
	}
	if err := checkNotNested(o); err != nil {
		return keeper.Moved{}, err
	}

	st, err := o.Source.Read()
	if errors.Is(err, keeper.ErrNoLogs) {
		return keeper.Moved{}, fmt.Errorf("%w. Pass the dataLogDir of the server's zoo.cfg as --from-logs: brokers can delete records on stale metadata. "+
			"An export of Barnabas 0.6.0 or earlier cannot be told from such a snapshot; for one of those, pass --without-logs", err)
	}
	if err != nil {
		return keeper.Moved{}, err
	}

	clusters := findClusters(st, "/")
	for _, c := range clusters {
		fmt.Fprintf(o.Notes, "Found %s.\n", c)
	}

	if o.Chroot != "" {
		if err := checkMove(o.Chroot, clusters); err != nil {
			return keeper.Moved{}, err
		}
	}
	if err := checkRecordedMove(o, st, clusters); err != nil {
		return keeper.Moved{}, err
	}

	if o.Chroot == "" {
		noteTakeover(o.Notes, clusters)
		return st.Export(o.Dir)
	}
	return move(st.Subtree(o.Chroot), o.Dir)
}

// move writes a cluster's subtree with a new id.
func move(st *keeper.State, dir string) (keeper.Moved, error) {
	earlier, err := znode.DecodeMoves(st.Data(znode.MovesPath))
	if err != nil {
		return keeper.Moved{}, err
	}
	ids := append(earlier, wire.NewUUID().String())
	st.Put(znode.MovesPath, znode.EncodeMoves(ids), st.ACL(znode.ClusterIDPath), time.Now())

	result, err := st.Export(dir)
	if errors.Is(err, keeper.ErrNotEmpty) {
		err = fmt.Errorf("%w. Nothing was imported. If that is an earlier import, it may be stale: move %s away, and repeat this command", err, dir)
	}
	return result, err
}

func noteTakeover(notes io.Writer, clusters []cluster) {
	if len(clusters) == 0 {
		fmt.Fprintln(notes, "Found no Kafka cluster.")
	}
	for _, c := range clusters {
		if len(c.brokers) > 0 {
			fmt.Fprintf(notes, "Brokers %v are registered at %s. Their sessions are kept.\n", c.brokers, c.chroot)
		}
		if c.chroot != "/" {
			fmt.Fprintf(notes, "Warning: only brokers with zookeeper.connect can use the cluster at %s. "+
				"For a quorum or a single node, import it with --chroot %[1]s instead.\n", c.chroot)
		}
	}
}

// checkMove returns an error unless there is a stopped cluster at the chroot.
func checkMove(chroot string, clusters []cluster) error {
	var chroots []string
	for _, c := range clusters {
		chroots = append(chroots, c.chroot)
	}
	i := slices.Index(chroots, chroot)
	switch {
	case len(clusters) == 0:
		return errors.New("the files hold no Kafka cluster: check --from and --from-logs")
	case i < 0:
		return fmt.Errorf("there is no cluster at --chroot %s, but at %s", chroot, strings.Join(chroots, " and "))
	case len(clusters[i].brokers) > 0:
		return fmt.Errorf("brokers %v are registered, so the cluster may have changed since these files were written. "+
			"Stop all brokers while ZooKeeper runs, wait until %s is empty, and then import the files of ZooKeeper's leader",
			clusters[i].brokers, znode.BrokerIDs)
	}
	return nil
}
