package ui

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/zookeeper"
)

const zooKeeperConnectTimeout = 5 * time.Second

// ensemble is a ZooKeeper session. It applies the chroot itself, because the
// client would create a missing one, and because redaction needs whole paths.
type ensemble struct {
	*zookeeper.Client
	chroot string
}

func newEnsemble(o zookeeper.Options) (*ensemble, error) {
	var chroot string
	o.Connect, chroot, _ = strings.Cut(o.Connect, "/")
	client, err := zookeeper.New(o)
	return &ensemble{client, strings.TrimSuffix("/"+chroot, "/")}, err
}

func (zk *ensemble) path(path string) string { return zookeeper.AddChroot(zk.chroot, path) }

// children returns sorted names, and none for a missing node.
func (zk *ensemble) children(ctx context.Context, path string) ([]string, error) {
	names, _, err := zk.Children(ctx, zk.path(path))
	if errors.Is(err, jute.ErrNoNode) {
		return nil, nil
	}
	slices.Sort(names)
	return names, err
}

// mayUseZooKeeper stands in for ACLs, which do not cover ZooKeeper. Whoever has Alter on the
// cluster can grant themselves everything anyway.
func (r *request) mayUseZooKeeper() bool { return r.session == nil || r.session.altersCluster.Load() }

func (r *request) showsZooKeeper() bool {
	return r.server.options.ZooKeeper.Connect != "" && r.mayUseZooKeeper()
}

// withZooKeeper is for everything that shows or changes znodes.
func (r *request) withZooKeeper(f func(*ensemble) error) error {
	if !r.mayUseZooKeeper() {
		return &problem{http.StatusForbidden, "ZooKeeper is open only to users with Alter on the cluster.",
			"Kafka's ACLs do not cover it, and it names every topic."}
	}
	return r.useZooKeeper(f)
}

// useZooKeeper does not check the user's rights.
func (r *request) useZooKeeper(f func(*ensemble) error) error {
	connect := r.server.options.ZooKeeper.Connect
	if connect == "" {
		return &problem{http.StatusNotImplemented, "The UI has no ZooKeeper address.",
			"Start it with --zookeeper HOST:PORT, or set ui.zookeeper.connect. An embedded ZooKeeper has a port only with keeper.listen."}
	}
	err := r.server.zookeeper.Use(func(zk *ensemble) error {
		ctx, cancel := context.WithTimeout(r.ctx, zooKeeperConnectTimeout)
		defer cancel()
		if zk.Start(ctx) != nil {
			if err := zk.Renew(ctx); err != nil {
				return err
			}
		}
		return f(zk)
	})
	if err != nil && !zookeeper.IsNodeError(err) {
		return &problem{http.StatusBadGateway, "ZooKeeper request failed: " + err.Error(), "Check that ZooKeeper is running at " + connect + " and accepts the UI's credentials."}
	}
	return err
}
