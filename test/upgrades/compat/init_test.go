//go:build interop

package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Format version 5 added init's directories, profiles, streams groups, possible losses, and backups with packs and cuts.
func TestAReleasedInitClusterOpensWhole(t *testing.T) {
	eachSince(t, real.Release0_5, aReleasedInitClusterOpensWhole)
}

func aReleasedInitClusterOpensWhole(t *testing.T, r release) {
	const secret = "backup.encryption.secret=0123456789abcdef"
	backups := t.TempDir()
	c := fixture.NewSecuredBy(t, r.binary, 1, nil, fixture.OfRelease(r.commit), fixture.With(secret, "backup.storage.root="+backups,
		"group.streams.initial.rebalance.delay.ms=0", "group.streams.assignment.interval.ms=0", "group.streams.session.timeout.ms=600000"))
	node := c.Node(1)
	c.Start(node)
	home := t.TempDir()
	atHome := func(binary, line string) string {
		cmd := exec.Command(binary, strings.Fields(line)...)
		cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+home)
		return real.Run(t, 2*time.Minute, cmd)
	}
	atHome(r.binary, "profile save prod --command-config "+filepath.Join(c.Out, "admin.properties"))
	atHome(r.binary, "profile use prod")

	c.Run("topics create --topic table --partitions 2")
	c.Run("topics create --topic stream --partitions 4")
	tasks := joinStreamsGroup(t, c.User)
	const members = "streams-groups --describe --group app --members"
	described := atHome(r.binary, members)

	c.Run("topics create --topic lost")
	c.Produce("lost", "k=v")
	backUpDuringATransaction(t, c.User)
	node.Stop()
	releasedBackup := t.TempDir()
	must(t, os.CopyFS(releasedBackup, os.DirFS(backups)))
	if packs, _ := filepath.Glob(releasedBackup + "/barnabas-backup/*/packs/*"); len(packs) == 0 {
		t.Fatal("the release wrote no pack")
	}
	must(t, os.RemoveAll(filepath.Join(node.Dir, "lost-0")))
	c.Start(node)
	c.Await("status", "lost-0 may have lost")

	// This tree's init renews the certificates with the release's CAs.
	real.Run(t, 2*time.Minute, exec.Command(real.Binary(t), "init", "--out", c.Out, "--renew"))
	c.Copy("*.pem", node)
	for _, binary := range r.restarts(t) {
		c.Roll(binary)
		c.Await("streams-groups --list --state", "app Stable")
		fixture.Equal(t, strings.Fields(atHome(binary, members)), strings.Fields(described)...)
		fixture.Equal(t, joinStreamsGroup(t, c.User), tasks...)
		fixture.Contains(t, c.Await("status", "lost-0 may have lost"), "the log is missing")
	}

	restored := fixture.Start(t, 1)
	store := fixture.PropertiesFile(t, secret, "backup.storage.root="+releasedBackup)
	fixture.Contains(t, restored.Run("restore --from "+store), "It is a consistent cut")
	for partition := range int32(packedPartitions) {
		fixture.Equal(t, restored.Read("packed", partition), "0:k=committed")
	}
	if offset := restored.Committed("readers", "packed", 0); offset != 1 {
		t.Errorf("the restored offset is %d", offset)
	}
}

// packedPartitions are enough quiet partitions for a backup to pack them.
const packedPartitions = 20

// backUpDuringATransaction takes a backup whose cut lies between a committed transaction and an open one.
func backUpDuringATransaction(t *testing.T, u fixture.User) {
	u.Run(fmt.Sprint("topics create --topic packed --partitions ", packedPartitions))
	client := u.Client(kgo.TransactionalID("writer"), kgo.TransactionTimeout(10*time.Minute), kgo.ProducerLinger(0))
	begin := func(pair string) {
		must(t, client.BeginTransaction())
		for partition := range int32(packedPartitions) {
			u.Send(client, "packed", partition, pair)
		}
	}
	begin("k=committed")
	must(t, client.EndTransaction(u.Context(), kgo.TryCommit))
	u.Commit("readers", "packed", 0, 1)
	begin("k=open")
	u.Await("backup now", "complete up to")
}

// joinStreamsGroup returns the tasks of a member that joins a table with a re-keyed stream, regroups and counts.
// Release 0.5.0 gave the last two topics more partitions than Kafka does.
func joinStreamsGroup(t *testing.T, u fixture.User) (tasks []string) {
	type copartitionGroup = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
	subtopologies := []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
		{
			SubtopologyID:           "0",
			SourceTopics:            []string{"table"},
			RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "app-rekeyed"}},
			RepartitionSinkTopics:   []string{"app-regrouped"},
			CopartitionGroups:       []copartitionGroup{{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0}}},
		},
		{SubtopologyID: "1", SourceTopics: []string{"stream"}, RepartitionSinkTopics: []string{"app-rekeyed"}},
		{
			SubtopologyID:           "2",
			RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "app-regrouped"}},
			StateChangelogTopics:    []kmsg.TopicInfo{{Topic: "app-counts"}},
		},
	}
	none := []kmsg.TaskIDs{}
	request := &kmsg.StreamsGroupHeartbeatRequest{
		Group: "app", MemberID: "m", ProcessID: new("p"), RebalanceTimeoutMillis: 600_000,
		ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: subtopologies},
	}
	u.Committed("app", "stream", 0) // waits for the coordinator
	client := u.Client()
	defer client.Close()
	ctx := u.Context()
	real.Until(t, time.Minute, "the member's tasks", func() bool {
		response, err := request.RequestWith(ctx, client.Broker(1))
		if err != nil {
			return false
		}
		for _, ids := range response.ActiveTasks {
			tasks = append(tasks, fmt.Sprint(ids.SubtopologyID, ids.Partitions))
		}
		return len(tasks) > 0
	})
	return tasks
}
