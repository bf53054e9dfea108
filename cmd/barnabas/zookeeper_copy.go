package main

import (
	"errors"
	"fmt"
	"os"

	"barnabas/internal/launch/zkimport"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/quorum"
)

// copyOptions are those of "zookeeper export" and "zookeeper import", besides --dir.
var copyOptions = []cli.Option{
	{Name: "to", Arg: "directory", Required: true, Text: "The dataDir of Apache ZooKeeper; must hold no data."},
	{Name: "from", Arg: "directory", Required: true, Text: "ZooKeeper's dataDir."},
	{Name: "from-logs", Arg: "directory", Text: "ZooKeeper's dataLogDir, if it is another directory."},
	{Name: "without-logs", Text: "Accept a snapshot that no transaction log continues; any later change is lost."},
	{Name: "chroot", Arg: "path", Text: "Move only the cluster at this path of zookeeper.connect, or at /; its brokers must be stopped."},
	{Name: "log-dir", Arg: "directory", Text: "A log directory of this node, if --dir is not in one; files from before its last move are rejected."},
}

const consumerProtocolNote = `The consumer group protocol (KIP-848) is on by default only with the embedded
ZooKeeper. To keep it, set group.coordinator.rebalance.protocols=classic,consumer,share,streams
together with zookeeper.connect. Apache Kafka in ZooKeeper mode cannot load such
groups: see docs/operate/migration/back-to-kafka.md to keep offsets.`

var exportAction = cli.Action{
	Word: "export", Summary: "Write the data of the embedded ZooKeeper for Apache ZooKeeper.",
	Details: "The embedded ZooKeeper must be stopped. The result is a snapshot for Apache ZooKeeper 3.5 to 3.9: the same tree, Stats, " +
		"ACLs and zxids. Open sessions expire there, with their ephemeral nodes. Copy the export to every server of an ensemble " +
		"before starting any of them. Of a quorum, stop all voters and export the one that \"metadata-quorum inspect\" shows " +
		"to be the newest.\n\n" + consumerProtocolNote,
	Options:  []string{"dir", "to"},
	Texts:    map[string]string{"dir": "The directory of the embedded ZooKeeper's data (keeper.dir)."},
	Examples: []string{"barnabas zookeeper export --dir data/barnabas.keeper --to zk-data"},
}

func exportZooKeeper(c *cli.Call) error {
	if err := c.Args.Require("to"); err != nil {
		return err
	}

	dir, export := c.Args.Text("dir"), keeper.Export
	if quorum.IsDir(vfs.OS, dir) {
		export = quorum.Export
	}
	m, err := export(dir, c.Args.Text("to"))
	if err == nil {
		fmt.Fprintln(os.Stderr, consumerProtocolNote)
		warnOfOtherVoters(dir)
	}
	return moved(m, err)
}

// warnOfOtherVoters follows an export. One voter's directory cannot show whether the others went on without it.
func warnOfOtherVoters(dir string) {
	stored, err := quorum.Inspect(vfs.OS, dir) // fails for a standalone server
	if err != nil || len(stored.Voters) < 2 {
		return
	}
	fmt.Fprintf(os.Stderr, `
Warning: this is the metadata of one of %d voters, up to Term %d and Index %d.
A voter that stopped before the others lacks their later changes, and brokers
can lose records on stale metadata. Run "barnabas metadata-quorum inspect" on
every stopped voter, and use this export only if none has a higher Term, or the
same Term and a higher Index.
`, len(stored.Voters), stored.Term, stored.Index)
}

var importAction = cli.Action{
	Word: "import", Summary: "Import the data of Apache ZooKeeper.",
	Details: "It reads one stopped server of Apache ZooKeeper 3.4 to 3.9: its newest snapshot and its transaction logs. " +
		"Standard error names each cluster that was found, its topics and the time of its last change.\n\n" +
		"With --chroot, one stopped cluster moves to a quorum or to a single node. Its subtree becomes the root, without sessions " +
		"and ephemeral znodes. A broker that has started on the result no longer starts on the former ZooKeeper.\n\n" +
		"Without --chroot, the whole tree is copied for \"barnabas zookeeper\". Clients keep their sessions if they reconnect in time.",
	Options:  []string{"from", "from-logs", "without-logs", "chroot", "dir", "log-dir"},
	Texts:    map[string]string{"dir": "The directory for the embedded ZooKeeper's data (keeper.dir); must hold no data."},
	Examples: []string{"barnabas zookeeper import --from zk-data --from-logs zk-logs --chroot /kafka --dir data/barnabas.keeper"},
}

func importZooKeeper(c *cli.Call) error {
	a := c.Args
	if err := a.Require("from"); err != nil {
		return err
	}
	if a.Has("chroot") && a.Text("chroot") == "" {
		return errors.New("--chroot is empty: pass / if zookeeper.connect has no chroot")
	}

	o := zkimport.Options{Chroot: a.Text("chroot"), Dir: a.Text("dir"), LogDir: a.Text("log-dir"), Notes: c.Err}
	o.Source.Dir, o.Source.LogDir, o.Source.WithoutLogs = a.Text("from"), a.Text("from-logs"), a.Has("without-logs")
	return moved(zkimport.Import(o))
}

func moved(m keeper.Moved, err error) error {
	if err == nil {
		fmt.Printf("barnabas: %d znodes and %d sessions up to zxid 0x%x are in %s\n", m.Nodes, m.Sessions, m.Zxid, m.File)
	}
	return err
}
