// Package zkadmin reads and writes znodes for the commands that take --zookeeper, as Kafka's
// scripts did up to 2.8. No broker checks these writes, so the functions here validate them.
package zkadmin

import (
	"context"
	"errors"

	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/zookeeper"
)

// WithSession runs f with a session at the ZooKeeper that --zookeeper names.
func WithSession(c *cli.Call, f func(context.Context, *zookeeper.Client) error) error {
	options, err := cli.ZooKeeperOptions(c.Args.Text("zookeeper"), c.Args.Text("zk-tls-config-file"))
	if err != nil {
		return err
	}
	zk, err := zookeeper.New(options)
	if err != nil {
		return err
	}
	defer zk.Close()
	start, cancel := context.WithTimeout(c.Context, cli.RequestTimeout)
	defer cancel()
	if err := zk.Start(start); err != nil {
		return err
	}
	return f(c.Context, zk)
}

// WriteNode sets a node's data, and makes the node if it is missing.
func WriteNode(ctx context.Context, zk *zookeeper.Client, path string, data []byte) error {
	_, err := zk.Set(ctx, path, data, zookeeper.AnyVersion)
	if errors.Is(err, jute.ErrNoNode) {
		_, _, err = zk.CreateRecursive(ctx, path, data, zookeeper.Persistent)
	}
	return err
}
