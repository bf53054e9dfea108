//go:build interop

package tier

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/tier"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func batchOf(t *testing.T, value string) []byte {
	builder := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
	builder.Append(1000, nil, []byte(value))
	batch, err := builder.Build()
	must(t, err)
	return batch
}

func produceValues(t *testing.T, b broker, value string, n int) {
	c, batch := raw.Dial(t, b.Addr), batchOf(t, value)
	for range n {
		real.Until(t, time.Minute, "it is acknowledged", func() bool { return produce(c, "cold", batch).ErrorCode == 0 })
	}
}

func untilRemote(t *testing.T, b broker, end int64) {
	real.Until(t, time.Minute, "the records are remote", func() bool { return b.firstSegment("cold-0") >= end })
}

func expectValue(t *testing.T, b broker, offset int64, value string) {
	c := raw.Dial(t, b.Addr)
	real.Until(t, time.Minute, fmt.Sprint("offset ", offset, " is ", value), func() bool {
		return bytes.Contains(fetch(c, "cold", offset, 1).RecordBatches, []byte(value))
	})
}

// snapshot copies a directory, and returns a function that puts the copy in its place.
func snapshot(t *testing.T, dir string) (restore func()) {
	saved := filepath.Join(t.TempDir(), "copy")
	must(t, os.CopyFS(saved, os.DirFS(dir)))
	return func() {
		must(t, os.RemoveAll(dir))
		must(t, os.Rename(saved, dir))
	}
}

// takeOver runs the command that status prints for a fenced cluster.
func takeOver(t *testing.T, b broker) {
	var match []string
	real.Until(t, time.Minute, "status names the way out", func() bool {
		out, _ := b.run(t, "status")
		match = regexp.MustCompile(`run: barnabas (configs .*takeover=\w+)`).FindStringSubmatch(out)
		return match != nil
	})
	if out, _ := b.run(t, "status --output json"); !strings.Contains(out, match[1]+" --bootstrap-server "+b.Addr) {
		t.Fatalf("the JSON has no command that runs as it is: %s", out)
	}
	if out, err := b.run(t, match[1]); err != nil {
		t.Fatalf("the suggested takeover command failed: %v\n%s", err, out)
	}
}

// raiseEpoch reassigns the partition to the broker that has it.
func raiseEpoch(t *testing.T, b broker) {
	c := raw.Dial(t, b.Addr)
	epoch := func() int32 { return listOffset(c, "cold", -1).LeaderEpoch }
	real.Until(t, time.Minute, "it leads", func() bool { return epoch() >= 0 })
	before := epoch()
	raw.Do[*kmsg.AlterPartitionAssignmentsResponse](c, &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 20000,
		Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "cold",
			Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1}}}}}})
	real.Until(t, time.Minute, "the leader epoch rises", func() bool { return epoch() > before })
}

func TestARestoredDiskResumesAfterTheRemoteRecordsOfLaterEpochs(t *testing.T) {
	root := t.TempDir()
	b := start(t, 1, "rsm.config.storage.root="+root)
	create(raw.Dial(t, b.Addr), "cold", "retention.ms=-1 local.retention.ms=1")
	produceValues(t, b, "shared", 1)
	b.Stop()
	restoreDisk := snapshot(t, filepath.Dir(b.Dir))
	b.Restart(t)
	for range 3 {
		raiseEpoch(t, b)
		produceValues(t, b, "former", 1)
	}
	untilRemote(t, b, 4)
	formerEpoch := listOffset(raw.Dial(t, b.Addr), "cold", -1).LeaderEpoch
	b.Stop()

	restoreDisk()
	must(t, os.Rename(root, root+".away"))
	b.Restart(t)
	b.untilStatus(t, "tiered storage on broker")
	c := raw.Dial(t, b.Addr)
	if produce(c, "cold", batchOf(t, "early")).ErrorCode == 0 {
		t.Fatal("a copy has accepted a write without seeing the store")
	}
	must(t, os.Rename(root+".away", root))
	b.untilStatus(t, "another copy has used the store")
	if code := wire.Code(produce(c, "cold", batchOf(t, "early")).ErrorCode); code != wire.NotLeaderOrFollower {
		t.Fatalf("a write at a remote offset got %v", code)
	}
	takeOver(t, b)
	produceValues(t, b, "latter", 1)
	untilRemote(t, b, 5)
	for offset, value := range []string{"shared", "former", "former", "former", "latter"} {
		expectValue(t, b, int64(offset), value)
	}
	if epoch := listOffset(c, "cold", -1).LeaderEpoch; epoch <= formerEpoch {
		t.Errorf("the leader epoch went from %d to %d", formerEpoch, epoch)
	}
}

func TestADrillOnCopiedDisksOnlyReadsTheStore(t *testing.T) {
	root := t.TempDir()
	properties := []string{"rsm.config.storage.root=" + root, "remote.log.delete.grace.ms=0"}
	original, drill := start(t, 1, properties...), start(t, 1, properties...)
	drill.Stop()
	create(raw.Dial(t, original.Addr), "cold", "retention.ms=-1 local.retention.ms=1")
	produceValues(t, original, "shared", 1)
	untilRemote(t, original, 1)
	original.Stop()
	copyDisks(t, original, drill)
	original.Restart(t)
	produceValues(t, original, "original", 1)
	untilRemote(t, original, 2)
	awaitRounds := func() { // both have the same interval
		seen := map[string]bool{}
		real.Until(t, time.Minute, "the original sends heartbeats", func() bool {
			data, _ := os.ReadFile(filepath.Join(root, tier.Prefix, tier.HeartbeatKey))
			seen[string(data)] = true
			return len(seen) > 4
		})
	}

	before := files(t, root)
	drill.Restart(t)
	expectValue(t, drill, 0, "shared")
	drill.untilStatus(t, "another copy has used the store")
	for _, command := range []string{
		"configs --alter --topic cold --add-config retention.ms=1",
		"topics --create --topic new --config remote.storage.enable=true",
		"topics --delete --topic cold",
	} {
		if out, err := drill.run(t, command); err != nil {
			t.Fatalf("command %q failed: %v\n%s", command, err, out)
		}
		if awaitRounds(); files(t, root) != before {
			t.Fatalf("%s has changed the store", command)
		}
	}
	produceValues(t, original, "original", 1)
	untilRemote(t, original, 3)
	expectValue(t, original, 0, "shared")
}

// The embedded ZooKeeper is restored with the disk, so both histories have the same leader epochs.
func TestARestoredDiskKeepsWhatItAcknowledgedWithoutTheStore(t *testing.T) {
	for _, c := range []struct{ written, restarts int }{{2, 0}, {2, 1}, {6, 1}} {
		root := t.TempDir()
		b := start(t, 1, "rsm.config.storage.root="+root, "log.set.aside.retention.ms=0", "remote.log.delete.grace.ms=0")
		create(raw.Dial(t, b.Addr), "cold", "retention.ms=-1 local.retention.ms=1")
		produceValues(t, b, "shared", 1)
		untilRemote(t, b, 1)
		b.Stop()
		restoreDisk := snapshot(t, filepath.Dir(b.Dir))
		b.Restart(t)
		produceValues(t, b, "former", 4)
		untilRemote(t, b, 5)
		b.Stop()

		// As when a volume is rolled back, the broker does not see that its files are a copy.
		meta, kept := filepath.Join(b.Dir, "meta.properties"), filepath.Join(t.TempDir(), "kept")
		must(t, os.Rename(meta, kept))
		restoreDisk()
		must(t, os.Rename(kept, meta))
		must(t, os.Rename(root, root+".away"))
		b.Restart(t)
		produceValues(t, b, "latter", c.written)
		for range c.restarts {
			b.Stop()
			b.Restart(t)
		}
		must(t, os.Rename(root+".away", root))
		b.untilStatus(t, "another copy has used the store")
		takeOver(t, b)
		untilRemote(t, b, int64(1+c.written))
		expectValue(t, b, 0, "shared")
		expectValue(t, b, 1, "latter")
		if b.Stop(); !strings.Contains(files(t, root), "former") {
			t.Error("records that were set aside have expired before the topic's retention")
		}
	}
}

//tier:release runs a cluster for a rarer case
func TestANewStoreIsMarkedOnceNoTopicIsTiered(t *testing.T) {
	root := t.TempDir()
	b := start(t, 1, "rsm.config.storage.root="+root)
	c := raw.Dial(t, b.Addr)
	create(c, "trial", "remote.log.delete.on.disable=true")
	b.Stop()
	must(t, os.RemoveAll(filepath.Join(root, tier.Prefix)))
	b.Restart(t)
	b.untilStatus(t, "from the previous store")
	c = raw.Dial(t, b.Addr)
	alter(c, "trial", "remote.storage.enable", "false")
	if r := create(c, "cold", ""); r.ErrorCode == 0 || files(t, root) != "" {
		t.Fatalf("what may be an empty mount point was marked: %+v", r)
	}
	b.Stop()
	b.Override("rsm.config.key.prefix=new/")
	b.Restart(t)
	create(raw.Dial(t, b.Addr), "cold", "retention.ms=-1 local.retention.ms=1")
	produceValues(t, b, "remote", 1)
	untilRemote(t, b, 1)
}

func TestAnOldCopyOfTheStoreIsReportedAndLeftUnchanged(t *testing.T) {
	root := t.TempDir()
	b := start(t, 1, "rsm.config.storage.root="+root)
	create(raw.Dial(t, b.Addr), "cold", "retention.ms=-1 local.retention.ms=1")
	real.Until(t, time.Minute, "there is a catalog", func() bool {
		found, _ := filepath.Glob(filepath.Join(root, "*/*/0/0/catalog"))
		return len(found) > 0
	})
	b.Stop()
	restoreOld := snapshot(t, root)
	b.Restart(t)
	produceValues(t, b, "remote", 3)
	untilRemote(t, b, 3)
	b.Stop()
	restoreNew := snapshot(t, root)

	restoreOld()
	before := files(t, root)
	b.Restart(t)
	b.untilStatus(t, "offsets 0-2 are neither local nor in")
	if b.Stop(); files(t, root) != before {
		t.Error("the old copy has changed")
	}
	restoreNew()
	b.Restart(t)
	expectValue(t, b, 0, "remote")
}

func TestObjectsThatAreNewerThanRestoredDisksAndCatalogsAreKept(t *testing.T) {
	t.Parallel()
	root, old := t.TempDir(), t.TempDir()
	b := start(t, 1, "rsm.config.storage.root="+root)
	create(raw.Dial(t, b.Addr), "cold", "retention.ms=-1 local.retention.ms=1")
	produceValues(t, b, "shared", 1)
	untilRemote(t, b, 1)
	b.Stop()
	restoreDisk := snapshot(t, filepath.Dir(b.Dir))
	must(t, os.CopyFS(old, os.DirFS(root)))
	b.Restart(t)
	produceValues(t, b, "former", 1)
	untilRemote(t, b, 2)
	b.Stop()

	restoreDisk()
	real.Run(t, time.Minute, exec.Command("cp", "-R", old+"/.", root))
	b.Restart(t)
	takeOver(t, b)
	for end := int64(2); end <= 3; end++ { // a sweep ends the first round
		produceValues(t, b, "latter", 1)
		untilRemote(t, b, end)
	}
	if b.Stop(); !strings.Contains(files(t, root), "former") {
		t.Error("the only copy of a record was deleted as an abandoned upload")
	}
}

func TestAcceptingTheGapOfARestoredStoreKeepsOlderRecords(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	b := start(t, 1, "rsm.config.storage.root="+root)
	create(raw.Dial(t, b.Addr), "cold", "retention.ms=-1 local.retention.ms=1")
	produceValues(t, b, "older", 1)
	untilRemote(t, b, 1)
	b.Stop()
	restoreStore := snapshot(t, root)
	b.Restart(t)
	produceValues(t, b, "lost", 2)
	untilRemote(t, b, 3)
	b.Stop()

	restoreStore()
	b.Restart(t)
	produceValues(t, b, "newer", 1)
	const accept = "accept-loss --topic cold --partition 0 --offsets "
	b.untilStatus(t, accept+"1-2")
	if out, err := b.run(t, accept+"1-1"); err == nil {
		t.Fatal("a part of the gap was accepted:", out)
	}
	b.mustRun(t, accept+"1-2")
	untilRemote(t, b, 4)
	expectValue(t, b, 0, "older")
	expectValue(t, b, 1, "newer")
	b.mustRun(t, "configs --alter --topic cold --add-config retention.ms=1")
	c := raw.Dial(t, b.Addr)
	real.Until(t, time.Minute, "retention passes the gap", func() bool { return listOffset(c, "cold", -2).Offset == 4 })
}
