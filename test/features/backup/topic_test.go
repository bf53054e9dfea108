//go:build interop

package backup

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestDeletedTopicsAndRecordsComeBack(t *testing.T) {
	c, _, _ := single(t)
	c.Run("topics create --topic t --config retention.ms=86400000")
	c.Produce("t", "a=1", "b=2")
	earlier := takeSnapshot(c.User)
	c.Produce("t", "c=3", "d=4")
	all := c.Read("t", 0)
	c.Commit("g", "t", 0, 3)
	c.Commit("app's", "t", 0, 2)
	takeSnapshot(c.User)
	c.DeleteRecords("t", 0, 3)
	takeSnapshot(c.User)
	c.Fails("restore --topic t", "overwrites nothing")
	c.Fails("restore --topic u", "no topic u")
	c.Fails("restore --topic t --as a/b", "a/b")
	c.Fails("restore --topic t --as u --time 9h", "no snapshot")
	c.Run("restore --topic t --as earlier --time " + earlier)
	equalAndNotEmpty(t, c.Read("earlier", 0), all[:2])
	fixture.Lacks(t, c.Succeeds("restore --topic t --as kept --removed-records exclude", "fill it from kept"), "earlier topic")
	equalAndNotEmpty(t, c.Read("kept", 0), all[3:])

	c.Run("topics delete --topic t")
	takeSnapshot(c.User)
	member := c.Client(kgo.ConsumerGroup("app's"), kgo.ConsumeTopics("kept"), kgo.DisableAutoCommit())
	c.Await("consumer-groups describe --group app's --state", "Stable")
	var report struct {
		Offsets  json.RawMessage `json:"group_offsets"`
		Recovery struct {
			Steps []struct{ Code, Command string }
		}
	}
	fixture.Check(t, json.Unmarshal([]byte(c.Run("restore --topic t --output json")), &report))
	fixture.Contains(t, strings.Join(strings.Fields(string(report.Offsets)), ""),
		`[{"group":"app's","share":false,"topic":"t","offsets":{"0":2}}]`)
	member.Close()
	c.AwaitGone("consumer-groups describe --group app's --state", "Stable")
	for _, step := range report.Recovery.Steps {
		if step.Code == "reset-offsets" {
			real.Run(t, time.Minute, exec.Command("sh", "-c", strings.Replace(step.Command, "barnabas", real.Binary(t), 1)))
		}
	}
	fixture.Contains(t, c.Run("consumer-groups describe --group app's"), "app's t 0 2 ")
	equalAndNotEmpty(t, c.Read("t", 0), all)
	fixture.Contains(t, c.Run("consumer-groups describe --group g"), "g t 0 3 ")
	takeSnapshot(c.User)
	choices := c.Fails("restore --topic t --as again", "several topics")
	c.Run("restore --topic t --as again " + regexp.MustCompile(`(\S+) +\(deleted`).FindStringSubmatch(choices)[1])
	equalAndNotEmpty(t, c.Read("again", 0), all)

	// The backup of a paused topic has its real retention.
	c.Run("restore --topic kept --as twice")
	c.Run("restore resume-retention --topic twice")
	fixture.Contains(t, c.Run("topics describe --topic twice"), "retention.ms=86400000")
}

func TestObjectsExpireAndMissingOnesAreReplaced(t *testing.T) {
	c, _, root := single(t, "backup.max.lag.ms=1000", "backup.retention.ms=1000")
	awaitChunks := func(n int) {
		t.Helper()
		real.Until(t, time.Minute, "the number of chunks", func() bool { return len(chunks(root)) == n })
	}
	c.Run("topics create --topic t")
	for range 2 {
		c.Produce("t", "a=1")
		takeSnapshot(c.User)
	}
	second := chunks(root)[1:]
	c.DeleteRecords("t", 0, 1)
	awaitChunks(1)
	equalAndNotEmpty(t, chunks(root), second)
	fixture.Check(t, os.Remove(second[0]))
	awaitChunks(1)
	c.Run("topics delete --topic t")
	awaitChunks(0)
	c.Await("backup status", "0 topics, and 0 deleted")
}

func TestUnmountedStoreIsReportedAndLeftAlone(t *testing.T) {
	c, b, root := single(t, "backup.max.lag.ms=1000")
	c.Run("topics create --topic t")
	takeSnapshot(c.User)
	b.Stop()
	ours, away := filepath.Join(root, "barnabas-backup"), filepath.Join(t.TempDir(), "away")
	fixture.Check(t, os.Rename(ours, away))
	b.Restart(t)
	c.Produce("t", "a=1")
	c.Await("status", "older than backup.max.lag.ms")
	c.Fails("backup status", "unmounted")
	fixture.Check(t, os.Rename(away, ours)) // fails if the broker has written there
	takeSnapshot(c.User)
	c.Run("restore --topic t --as u")
	fixture.Equal(t, c.Read("u", 0), "0:a=1")
}

func TestBackupThatNeverWorkedIsNotHealthy(t *testing.T) {
	c := fixture.Single(t, secret, "backup.storage.root="+filepath.Join(t.TempDir(), "typo"))
	c.Await("status", "has no known snapshot")
	c.Fails("backup status", "typo")
}

//tier:release runs a cluster to check a report
func TestAFirstBackupSucceedsWithWhatTheMessagesSay(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, small()...)
	advice := c.Fails("backup now", "server.properties", "restart", "backup.storage.root=", "backup.encryption.secret=", "openssl rand")
	fixture.Contains(t, advice, "a directory that exists")

	root := filepath.Join(t.TempDir(), "backup")
	b := c.Node(1)
	b.Stop()
	b.Properties = append(b.Properties, secret, "backup.storage.root="+root)
	b.Restart(t)
	fixture.Lacks(t, c.Fails("backup now", root, "create or mount"), "Retrying")

	fixture.Check(t, os.Mkdir(root, 0o700))
	c.Succeeds("backup now", "complete up to")
}

func TestKeyStaysDeletedIfItsTombstoneWasNeverCopied(t *testing.T) {
	c, _, _ := single(t)
	c.Run("topics create --topic t --config cleanup.policy=compact --config delete.retention.ms=0 " +
		"--config segment.ms=1 --config min.cleanable.dirty.ratio=0")
	c.Produce("t", "gone=1", "kept=1")
	takeSnapshot(c.User)
	c.Produce("t", "gone")
	pace := time.Tick(200 * time.Millisecond)
	real.Until(t, time.Minute, "the tombstone's removal", func() bool {
		<-pace
		c.Produce("t", "filler=1")
		return !strings.Contains(strings.Join(c.Read("t", 0), ""), "gone")
	})
	takeSnapshot(c.User)
	c.Run("restore --topic t --as u")
	fixture.Equal(t, c.Read("u", 0)[:1], "1:kept=1")
}

func TestBackupFollowsALogThatLostItsTail(t *testing.T) {
	c, b, _ := single(t)
	c.Run("topics create --topic t")
	c.Produce("t", "a=1")
	b.Stop()
	saved := t.TempDir()
	fixture.Check(t, os.CopyFS(saved, os.DirFS(b.Dir)))
	b.Restart(t)
	c.Produce("t", "b=lost")
	takeSnapshot(c.User)
	b.Stop()
	fixture.Check(t, os.RemoveAll(b.Dir))
	fixture.Check(t, os.CopyFS(b.Dir, os.DirFS(saved)))
	b.Restart(t)
	c.Produce("t", "b=new", "c=new")
	takeSnapshot(c.User)
	hint := regexp.MustCompile(`--time \S+Z`).FindString(c.Run("backup status"))
	fixture.Contains(t, c.Run("restore --topic t --as now"), "t-0 lost records", hint)
	fixture.Equal(t, c.Read("now", 0), "0:a=1", "1:b=new", "2:c=new")
	c.Run("restore --topic t --as then " + hint)
	fixture.Equal(t, c.Read("then", 0), "0:a=1", "1:b=lost")
}

func TestRestoreStopsAtACorruptObjectAndSurvivesACrash(t *testing.T) {
	c, b, root := single(t)
	c.Run("topics create --topic t")
	for range 2 {
		c.Produce("t", "a=1")
		takeSnapshot(c.User)
	}
	file := chunks(root)[1]
	intact, err := os.ReadFile(file)
	fixture.Check(t, err)
	fixture.Check(t, os.WriteFile(file, slices.Concat([]byte{1}, intact[1:]), 0o600))
	from := " --from " + fixture.PropertiesFile(t, secret, "backup.storage.root="+root)
	for _, name := range []string{"partial", "whole", "foreign" + from} {
		p := real.Start(t, "restore", c.Command("restore --topic t --as "+name))
		p.UntilRunning(time.Minute, "the problem", func() bool { return strings.Contains(p.Output(), "is corrupt; put it back") })
		p.Kill()
	}
	c.Fails("restore resume-retention", "has not finished")
	c.Fails("restore --give-up", "barnabas restore --bootstrap-server "+c.Bootstrap+" --topic=t --as=partial --give-up")
	c.Fails("restore --topic t --as partial --time 1s --give-up", "end it with", "--as=partial --give-up")
	c.Fails("restore --topic t --as partial --give-up", "partial-0 lacks offsets 1 to 1", "may be torn")
	fixture.Equal(t, c.Read("partial", 0), "0:a=1")
	b.Kill()
	fixture.Check(t, os.WriteFile(file, intact, 0o600))
	b.Restart(t)
	c.Run("restore --topic t --as whole")
	equalAndNotEmpty(t, c.Read("whole", 0), c.Read("t", 0))

	c.Fails("restore --topic t --as foreign", "kept only in memory")
	c.Run("restore --topic t --as foreign" + from)
	equalAndNotEmpty(t, c.Read("foreign", 0), c.Read("t", 0))
	logs, _ := filepath.Glob(filepath.Join(b.Dir, "../keeper/version-2/log.*"))
	var stored []byte
	for _, name := range logs {
		data, err := os.ReadFile(name)
		fixture.Check(t, err)
		stored = append(stored, data...)
	}
	_, value, _ := strings.Cut(secret, "=")
	if !bytes.Contains(stored, []byte("restore-foreign")) || bytes.Contains(stored, []byte(value)) {
		t.Errorf("%v must have the restore, and not its secret", logs)
	}
}

//tier:release runs a cluster to check a report
func TestARestoreSaysThatADeletionIsPending(t *testing.T) {
	// A topic without an id waits for its dead broker, so its deletion stays pending.
	c, _, _ := single(t, "inter.broker.protocol.version=2.7")
	_, _, err := c.Session().Create(t.Context(), znode.TopicPath("t"), []byte(`{"version":1,"partitions":{"0":[9]}}`), zookeeper.Persistent)
	fixture.Check(t, err)
	c.Fails("restore --topic t", "topic t exists")
	_, _, err = c.Session().Create(t.Context(), znode.DeleteTopicPath("t"), nil, zookeeper.Persistent)
	fixture.Check(t, err)
	c.Fails("restore --topic t", "topic t is still being deleted")
}
