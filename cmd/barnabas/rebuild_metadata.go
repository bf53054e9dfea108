package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"barnabas/internal/broker"
	"barnabas/internal/config"
	"barnabas/internal/java/textfile"
	"barnabas/internal/launch/preflight"
	"barnabas/internal/launch/rebuild"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/zookeeper"
)

// rebuildConnectTimeout bounds the wait for a running ZooKeeper.
const rebuildConnectTimeout = 15 * time.Second

type rebuildFlags struct {
	inventory        bool
	with             []string
	execute          bool
	allowMissing     bool
	addMissingTopics bool
	updateTopics     bool
	zookeeper        string
}

// rebuildMetadataCommand defines "barnabas rebuild-metadata". If both --dry-run and --execute are
// given, the command only previews.
func rebuildMetadataCommand() *cli.Command {
	return localCommand("rebuild-metadata", "Rebuild the cluster id and topics from the logs of all nodes", cli.Action{
		Operands: "[server.properties]",
		Details: "This is for a stopped cluster that has lost its metadata. Take an inventory on each other node, and pass those to " +
			"one node. It previews the result unless --execute is given, and changes no log. See docs/recover/lost-metadata.md.",
		Examples: []string{
			"barnabas rebuild-metadata server.properties --inventory > node-2.json",
			"barnabas rebuild-metadata server.properties --with node-2.json --with node-3.json",
			"barnabas rebuild-metadata server.properties --with node-2.json --with node-3.json --execute",
		},
	}, []cli.Option{
		overrideOption, fromEnvOption,
		{Name: "inventory", Text: "Print the list of this node's logs, for --with on another node."},
		{Name: "with", Arg: "path", Text: "Another node's inventory, or one of its log directories; may be repeated."},
		{Name: "execute", Text: "Write the metadata."},
		{Name: "dry-run", Text: "Only preview, even with --execute."},
		{Name: "allow-missing", Text: "Go on without nodes or a remote store that are gone; partitions that only they had start empty."},
		{Name: "add-missing-topics", Text: "Keep restored metadata, and add the topics that it lacks."},
		{Name: "update-topics", Text: "With --add-missing-topics: also correct the topics that were since recreated, moved, grown or tiered."},
		{Name: "zookeeper", Arg: "host:port", Text: "The address of a running \"barnabas zookeeper\" to write to, instead of keeper.dir."},
	}, runRebuildMetadata)
}

func runRebuildMetadata(c *cli.Call) error {
	a := c.Args
	if err := a.Exclude("inventory", "with", "execute", "allow-missing", "add-missing-topics", "zookeeper"); err != nil {
		return err
	}
	in, err := requireInput(c)
	if err != nil {
		return err
	}
	in.AnyData = true

	f := rebuildFlags{
		inventory: a.Has("inventory"), with: a.All("with"), execute: a.Has("execute") && !a.Has("dry-run"), zookeeper: a.Text("zookeeper"),
		allowMissing: a.Has("allow-missing"), addMissingTopics: a.Has("add-missing-topics"), updateTopics: a.Has("update-topics"),
	}
	if f.updateTopics && !f.addMissingTopics {
		return errors.New("--update-topics needs --add-missing-topics")
	}
	return rebuildMetadata(c.Context, c.Out, in, f)
}

// rebuildMetadata takes an inventory of this node's logs. With --inventory it prints that and
// stops. Otherwise it plans the metadata from this inventory and those of --with. With --execute it
// writes the result: to a running ZooKeeper if --zookeeper or the configuration names one, and
// otherwise to keeper.dir.
func rebuildMetadata(ctx context.Context, out io.Writer, in preflight.Input, f rebuildFlags) error {
	checked := loadReport(in)
	c := checked.Config
	if c == nil || len(checked.Errors) > 0 {
		return checked.Err()
	}

	inventories, err := readInventories(f.with)
	if err != nil {
		return err
	}

	if err := becomeOwner(c); err != nil {
		return err
	}
	own, err := rebuild.OfNode(vfs.OS, c)
	if err != nil {
		return err
	}
	if f.inventory {
		_, err := out.Write(own.Encode())
		return err
	}

	inventories = append(inventories, own)
	o := rebuild.Options{Config: c, AllowMissing: f.allowMissing}
	switch {
	case f.zookeeper != "" || !c.EmbeddedKeeper():
		return rebuildInZooKeeper(ctx, out, inventories, o, f)
	case c.BrokerOnly():
		return errors.New("this node keeps no metadata: pass its --inventory to a node with the role controller")
	case f.addMissingTopics:
		return errors.New("--add-missing-topics needs the restored metadata in a running \"barnabas zookeeper\", named with --zookeeper")
	}

	plan, err := planRebuild(ctx, inventories, o)
	if err != nil {
		return err
	}
	return finishRebuild(out, plan, c, f, func() error {
		return rebuild.SaveToDir(vfs.OS, c.String("keeper.dir"), plan, time.Now())
	})
}

func planRebuild(ctx context.Context, inventories []rebuild.Inventory, o rebuild.Options) (*rebuild.Plan, error) {
	store, err := rebuild.RemoteStore(o.Config)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", config.TierEnable, err)
	}
	plan := rebuild.NewPlan(inventories, o)
	plan.FindTiered(ctx, store, o.AllowMissing)
	return plan, nil
}

func readInventories(paths []string) ([]rebuild.Inventory, error) {
	var inventories []rebuild.Inventory
	for _, path := range paths {
		inventory, err := readInventory(path)
		if err != nil {
			return nil, fmt.Errorf("--with %s: %w", path, err)
		}
		inventories = append(inventories, inventory)
	}
	return inventories, nil
}

const maxInventorySize = 1 << 30

func readInventory(path string) (rebuild.Inventory, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return rebuild.OfDirs(vfs.OS, []string{path})
	}
	data, err := textfile.Read(path, maxInventorySize)
	if err != nil {
		return rebuild.Inventory{}, err
	}
	return rebuild.DecodeInventory(data)
}

func rebuildInZooKeeper(ctx context.Context, out io.Writer, inventories []rebuild.Inventory, o rebuild.Options, f rebuildFlags) error {
	zk, err := connectForRebuild(ctx, o.Config, f.zookeeper)
	if err != nil {
		return err
	}
	defer zk.Close()

	stored, err := rebuild.ReadStored(ctx, zk)
	if err != nil {
		return fmt.Errorf("ZooKeeper: %w", err)
	}
	if f.addMissingTopics {
		o.Existing = stored.Topics()
	}

	plan, err := planRebuild(ctx, inventories, o)
	if err != nil {
		return err
	}
	plan.ReviewUpdates(f.updateTopics)
	stored.Check(plan)

	return finishRebuild(out, plan, o.Config, f, func() error {
		return rebuild.SaveToZooKeeper(ctx, zk, plan, time.Now())
	})
}

func connectForRebuild(ctx context.Context, c *config.Broker, address string) (*zookeeper.Client, error) {
	o, err := broker.ZooKeeperOptions(c)
	if err != nil {
		return nil, err
	}
	if address != "" {
		o.Connect = address
	}
	zk, err := zookeeper.New(o)
	if err != nil {
		return nil, err
	}
	connecting, cancel := context.WithTimeout(ctx, rebuildConnectTimeout)
	defer cancel()
	if err := zk.Start(connecting); err != nil {
		zk.Close()
		return nil, fmt.Errorf("cannot connect to ZooKeeper at %s: %w", o.Connect, err)
	}
	return zk, nil
}

func finishRebuild(out io.Writer, plan *rebuild.Plan, c *config.Broker, f rebuildFlags, save func() error) error {
	plan.Print(out, c)
	switch {
	case len(plan.Obstacles) > 0:
		return errors.New("nothing was changed, because of the errors above")
	case !f.execute:
		fmt.Fprintln(out, "Nothing was changed. Add --execute to write this metadata.")
		return nil
	}

	if err := save(); err != nil {
		return fmt.Errorf("the metadata is incomplete, so start no node, and run this command again: %w", err)
	}

	next := "Start all nodes; each partition waits for all its replicas."
	if f.addMissingTopics {
		next = "Before any node starts, raise each retention that you have raised since the copy."
	}
	fmt.Fprintln(out, "The metadata is written.", next)
	return nil
}
