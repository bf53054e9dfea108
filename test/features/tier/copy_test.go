//go:build interop

package tier

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/load"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"
)

const copied = "runs on copied, moved or replaced disks"

func copyDisks(t *testing.T, from, to broker) {
	for _, dir := range []string{".", "../keeper"} {
		must(t, os.RemoveAll(filepath.Join(to.Dir, dir)))
		must(t, os.CopyFS(filepath.Join(to.Dir, dir), os.DirFS(filepath.Join(from.Dir, dir))))
	}
}

func (b broker) mustRun(t *testing.T, command string) {
	t.Helper()
	if out, err := b.run(t, command); err != nil {
		t.Fatalf("command %q failed: %v\n%s", command, err, out)
	}
}

func TestACopyThatStartsBeforeTheOriginalChangesNoStore(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	properties := []string{"rsm.config.storage.root=" + root, "remote.log.delete.grace.ms=0",
		"backup.storage.root=" + root, "backup.encryption.secret=0123456789abcdef"}
	original, other := start(t, 1, properties...), start(t, 1, properties...)
	other.Stop()
	c := raw.Dial(t, original.Addr)
	for _, topic := range []string{"cold", "deleted", "disabled"} {
		create(c, topic, "retention.ms=-1 local.retention.ms=1 remote.log.delete.on.disable=true")
		real.Until(t, time.Minute, "a write", func() bool { return produce(c, topic, batchOf(t, "shared")).ErrorCode == 0 })
		real.Until(t, time.Minute, "it is remote", func() bool { return original.firstSegment(topic+"-0") > 0 })
	}
	original.mustRun(t, "backup now")
	drill := func(original, drill broker) {
		original.Stop()
		copyDisks(t, original, drill)
		before := files(t, root)
		drill.Restart(t)
		expectValue(t, drill, 0, "shared")
		produceValues(t, drill, "drill", 1)
		drill.mustRun(t, "configs --alter --topic cold --add-config retention.ms=1")
		drill.mustRun(t, "configs --alter --topic disabled --add-config remote.storage.enable=false")
		drill.mustRun(t, "topics --delete --topic deleted --without-backup")
		drill.Kill()
		drill.Restart(t)
		real.Until(t, time.Minute, "the copy is reported, which takes several rounds", func() bool {
			if files(t, root) != before {
				t.Fatal("the copy has changed a store")
			}
			out, _ := drill.run(t, "status")
			return strings.Contains(out, "read-only: this cluster "+copied)
		})
		if drill.Stop(); files(t, root) != before {
			t.Fatal("the copy has changed a store")
		}
	}
	goesOn := func(b broker, offset int64) {
		produceValues(t, b, "later", 1)
		untilRemote(t, b, offset+1)
		expectValue(t, b, 0, "shared")
		expectValue(t, b, offset, "later")
		b.mustRun(t, "backup now")
	}
	drill(original, other)
	original.Restart(t)
	goesOn(original, 1)

	// A move needs the command once, and that does not carry over to a copy of the new disks.
	original.Stop()
	copyDisks(t, original, other)
	other.Restart(t)
	takeOver(t, other)
	goesOn(other, 2)
	drill(other, original)
	other.Restart(t)
	goesOn(other, 3)
}

//tier:release runs a cluster for a rarer case
func TestBrokersThatAreReplacedOneByOneNeedNoOperator(t *testing.T) {
	t.Parallel()
	properties := []string{"rsm.config.storage.root=" + t.TempDir(), "zookeeper.connect=" + real.StartKeeper(t).Addr,
		real.PatientPeers}
	first, second := start(t, 1, properties...), start(t, 2, properties...)
	load.CreateTopic(t, load.NewAdmin(t, []string{first.Addr}), "cold", 1, []int32{1}, map[string]*string{
		"remote.storage.enable": new("true"), "retention.ms": new("-1"), "local.retention.ms": new("1")})
	second.Stop()
	must(t, os.RemoveAll(second.Dir))
	second.Restart(t)
	produceValues(t, first, "before", 1)
	untilRemote(t, first, 1)

	first.Stop()
	second.Stop()
	snapshot(t, first.Dir)()
	first.Restart(t)
	first.untilStatus(t, copied)
	second.Restart(t)
	produceValues(t, first, "after", 1)
	untilRemote(t, first, 2)
}
