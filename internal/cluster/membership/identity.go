package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"barnabas/internal/cluster/loss"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// Identify determines the broker id and the cluster id from the configuration,
// meta.properties and ZooKeeper, which must agree.
func (m *Member) Identify(ctx context.Context) (id storage.Identity, err error) {
	c := m.o.Config
	if id, err = metafile.ResolveIdentity(m.o.FS, c.LogDirs(), c.ID()); err != nil {
		return id, err
	}
	if id.ClusterID, err = m.clusterID(ctx, id.ClusterID); err != nil {
		return id, err
	}
	switch {
	case c.ID() >= 0 && id.BrokerID >= 0 && c.ID() != id.BrokerID:
		return id, fmt.Errorf("broker.id is %d, but meta.properties in %s has broker.id %d: set broker.id=%d, or use other log.dirs",
			c.ID(), strings.Join(c.LogDirs(), ","), id.BrokerID, id.BrokerID)
	case c.ID() >= 0:
		id.BrokerID = c.ID()
	case id.BrokerID < 0:
		// The version of /brokers/seqid is the cluster's counter.
		stat, err := m.zk.Set(ctx, znode.BrokerSeqID, nil, zookeeper.AnyVersion)
		if err != nil {
			return id, fmt.Errorf("generating a broker.id: %w", err)
		}
		id.BrokerID = znode.GeneratedBrokerID(stat.Version, c.Int32("reserved.broker.max.id"))
		m.log.Info("generated a broker.id", "broker_id", id.BrokerID)
	}
	m.id, m.cluster = id.BrokerID, id.ClusterID
	m.losses = loss.New(m.zk, m.id, m.o.Stamp, m.log)
	return id, nil
}

// clusterID reads or creates /cluster/id, and creates the paths that every Kafka
// broker creates. Nothing is written if the stored id is unknown to ZooKeeper.
func (m *Member) clusterID(ctx context.Context, stored string) (string, error) {
	node, err := m.read(ctx, znode.ClusterIDPath)
	absent := errors.Is(err, jute.ErrNoNode)
	switch {
	case absent && stored != "":
		return "", fmt.Errorf("the log directories belong to cluster %s (meta.properties), but ZooKeeper (%s) has no cluster id: its data was lost, or it is the wrong ZooKeeper. "+
			"Restore ZooKeeper's data; or, if it is lost for good, run barnabas rebuild-metadata (docs/recover/lost-metadata.md); or use other log.dirs. "+
			"After a zookeeper import that lacked --chroot, nothing is lost: see docs/operate/migration/to-a-quorum.md#if-a-step-fails",
			stored, m.zooKeeperName())
	case err != nil && !absent:
		return "", fmt.Errorf("ZooKeeper: reading %s: %w", znode.ClusterIDPath, err)
	}

	paths := znode.BootPaths()
	if absent {
		paths = append(paths, path.Dir(znode.ClusterIDPath)) // with the others, which saves an fsync
	}
	if err := m.zk.EnsurePaths(ctx, paths...); err != nil {
		return "", fmt.Errorf("ZooKeeper: creating Kafka's paths: %w", err)
	}
	if absent {
		if node.Data, err = m.createClusterID(ctx); err != nil {
			return "", fmt.Errorf("ZooKeeper: creating %s: %w", znode.ClusterIDPath, err)
		}
	}

	id, err := znode.DecodeClusterID(node.Data)
	if err != nil {
		return "", fmt.Errorf("ZooKeeper: %s holds %q: %w", znode.ClusterIDPath, node.Data, err)
	}
	if stored != "" && stored != id {
		return "", fmt.Errorf("the log directories belong to cluster %s (meta.properties), ZooKeeper (%s) to cluster %s: one of the two was reset or is another cluster's. "+
			"Point zookeeper.connect (or keeper.dir) at the ZooKeeper of cluster %s, or rebuild it (docs/recover/lost-metadata.md); or, to start over with this ZooKeeper, use empty log.dirs",
			stored, m.zooKeeperName(), id, stored)
	}
	return id, nil
}

// createClusterID returns the znode's data, which is another broker's if that
// one created it first.
func (m *Member) createClusterID(ctx context.Context) ([]byte, error) {
	data := znode.EncodeClusterID(cmp.Or(m.o.NewClusterID, wire.NewUUID().String()))
	err := m.zk.Retry(ctx, func() error {
		_, _, err := m.zk.CreateRecursive(ctx, znode.ClusterIDPath, data, zookeeper.Persistent)
		return err
	})
	if errors.Is(err, jute.ErrNodeExists) {
		node, err := m.read(ctx, znode.ClusterIDPath)
		return node.Data, err
	}
	return data, err
}

func (m *Member) zooKeeperName() string {
	if !m.o.Config.EmbeddedKeeper() {
		return m.o.Config.String("zookeeper.connect")
	}
	if !m.o.Config.OwnsKeeper() {
		return "the quorum " + m.o.Config.Quorum().String()
	}
	dir := m.o.Config.String("keeper.dir")
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	return "embedded, in keeper.dir " + dir
}
