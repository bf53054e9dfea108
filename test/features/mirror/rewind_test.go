//go:build interop && release

package mirror

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"barnabas/test/support/fixture"
)

func tiering(root string) fixture.Option {
	return fixture.With("remote.log.storage.system.enable=true", "rsm.config.storage.root="+root,
		"remote.log.manager.task.interval.ms=200", "log.retention.check.interval.ms=200", "log.initial.task.delay.ms=0")
}

// copyBeyondTheCut gives each topic a link of its name, and three tiered records of which the cut has one.
func copyBeyondTheCut(primary, standby *fixture.Cluster, topics ...string) {
	for _, name := range topics {
		primary.Run("topics --create --config retention.ms=-1 --topic " + name)
		standby.Await("mirror create --consistent --name "+name+" --topics "+name+" --source "+primary.Bootstrap, "is mirroring")
		standby.Await("configs --alter --add-config remote.storage.enable=true,segment.bytes=100,local.retention.bytes=1 "+
			"--topic "+name, "Completed")
		primary.Produce(name, "k=1")
		primary.Commit("g", name, 0, 1)
		standby.Await("consumer-groups --describe --group g", name+" 0 1 1 0")
	}
	primary.Run(setCutInterval + "0")
	for _, name := range topics {
		standby.Await("mirror status --name "+name, "the source takes no cuts")
		for end := 2; end <= 3; end++ {
			primary.Produce(name, "k=later")
			standby.Await("get-offsets --topic "+name, fmt.Sprint(name, ":0:", end))
		}
		standby.Await("get-offsets --time earliest-local --topic "+name, name+":0:1")
	}
}

func TestAFailoverGivesUpGoingBack(t *testing.T) {
	t.Parallel()
	root := filepath.Join(t.TempDir(), "bucket")
	fixture.Check(t, os.Mkdir(root, 0o700))
	primary := fixture.Start(t, 1, fixture.With("mirror.cut.interval.ms=200"))
	standby := fixture.Start(t, 3, tiering(root),
		fixture.With("default.replication.factor=3", "offsets.topic.replication.factor=1"))
	copyBeyondTheCut(primary, standby, "first", "second")

	fixture.Check(t, os.Rename(root, root+".away"))
	for _, name := range []string{"first", "second"} {
		standby.Exits(1, "mirror failover --timeout 1s --name "+name, "not writable yet", "--latest gives that up")
		standby.Await("mirror status --name "+name, "it cannot go back to the cut yet")
		standby.Exits(2, "mirror status --name "+name)
	}
	standby.Exits(0, "mirror failover --latest --name first", "did not reach the cut", "first-0")
	standby.Exits(1, "mirror failover --name first", "exactly-once processing has ended")
	standby.Produce("first", "k=writable")

	// Each node has a partition of __consumer_offsets to itself, whose groups cannot be reviewed without it.
	standby.Node(3).Stop()
	for _, command := range []string{"failover --latest", "failover --latest", "delete"} {
		standby.Exits(1, "mirror "+command+" --name second", "groups may skip records", "beyond the end")
	}
	standby.Produce("second", "k=writable")
}

func TestAStandbyThatIsLowOnSpaceTiersBeyondItsCut(t *testing.T) {
	t.Parallel()
	primary := fixture.Start(t, 1, fixture.With("mirror.cut.interval.ms=200"))
	standby := fixture.Start(t, 1, tiering(t.TempDir()), fixture.OnDisks(256), fixture.With("log.index.size.max.bytes=4096"))
	copyBeyondTheCut(primary, standby, "t")

	disk := standby.Node(1).Disk.Path
	var space syscall.Statfs_t
	fixture.Check(t, syscall.Statfs(disk, &space))
	ballast := make([]byte, (space.Bavail-space.Blocks/5)*uint64(space.Bsize)) // less than a quarter stays free
	fixture.Check(t, os.WriteFile(filepath.Join(disk, "ballast"), ballast, 0o600))
	standby.Await("get-offsets --time earliest-local --topic t", "t:0:2")

	standby.Exits(1, "mirror failover --name t", "changed nothing", "only in tiered storage", "--latest")
	standby.Exits(0, "mirror failover --name t --latest", "Topics that keep all that had arrived")
	fixture.Equal(t, standby.Read("t", 0), primary.Read("t", 0)...)
}
