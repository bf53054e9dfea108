//go:build interop

package streams

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// join sends the first heartbeat of the member "m" of the group "app", whose topology has state.
func join(t *testing.T, addr string, changelogs ...kmsg.TopicInfo) (response *kmsg.StreamsGroupHeartbeatResponse) {
	none := []kmsg.TaskIDs{}
	r := &kmsg.StreamsGroupHeartbeatRequest{
		Version: 1, Group: "app", MemberID: "m", ProcessID: new("p"), RebalanceTimeoutMillis: 600_000,
		ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"in"}, StateChangelogTopics: changelogs},
		}},
	}
	real.Until(t, patience, "a coordinator", func() bool {
		response = raw.Ask[*kmsg.StreamsGroupHeartbeatResponse](t, addr, r)
		retried := []wire.Code{wire.NotCoordinator, wire.CoordinatorNotAvailable, wire.CoordinatorLoadInProgress}
		return !slices.Contains(retried, wire.Code(response.ErrorCode))
	})
	return response
}

// steadyGroups lets a member stay without heartbeats.
var steadyGroups = fixture.With("offsets.topic.num.partitions=1",
	"group.streams.initial.rebalance.delay.ms=0", "group.streams.assignment.interval.ms=0", "group.streams.session.timeout.ms=600000")

// running returns a cluster where the member has its task, and has committed one of three records.
func running(t *testing.T, options ...fixture.Option) *fixture.Cluster {
	c := fixture.Start(t, 1, append(options, steadyGroups)...)
	c.Run("topics create --topic in")
	c.Produce("in", "a=1", "b=2", "c=3")
	c.Commit("app", "in", 0, 1)
	compacted := []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}}
	real.Until(t, patience, "the task", func() bool {
		r := join(t, c.Bootstrap, kmsg.TopicInfo{Topic: "app-store-changelog", Configs: compacted}, kmsg.TopicInfo{Topic: "other"})
		return len(r.ActiveTasks) > 0
	})
	return c
}

//tier:release runs Kafka Streams for the output of commands
func TestTheToolsShowAndChangeAStreamsGroup(t *testing.T) {
	t.Parallel()
	ui := "127.0.0.1:" + real.FreePort(t)
	allMBeans := fixture.PropertiesFile(t, `rules: [{pattern: ".*"}]`)
	c := running(t, fixture.With("ui.listen="+ui, "metrics.rules.file="+allMBeans))
	c.Commit("plain", "in", 0, 1)
	fixture.Contains(t, c.Run("topics describe --topic app-store-changelog"), "cleanup.policy=compact")
	fixture.Contains(t, c.Run("groups --list --streams"), "app Streams streams")
	fixture.Contains(t, c.Run("streams-groups --list --state stable"), "GROUP STATE app Stable")
	fixture.Contains(t, c.Run("streams-groups --describe --group app --verbose"), "app in 0 1 - 3 2")
	fixture.Contains(t, c.Run("streams-groups --describe --all-groups --members"), "app m p raw ACTIVE: 0:[0];")
	fixture.Contains(t, c.Run("streams-groups --describe --group app --output json"), `"totalLag":2`, `"sourceTopics":["in"]`)
	fixture.Contains(t, c.Run("features describe"), "streams.version")
	c.Node(1).AwaitPage(t, "/metrics", `barnabas_streams_groups{state="Stable"} 1`)
	c.Node(1).AwaitPage(t, "/metrics", `streams_group_count{state="Stable"} 1`)
	real.Until(t, patience, "the group in the web UI", func() bool {
		response, err := http.Get("http://" + ui + "/api/groups")
		if err != nil {
			return false
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return strings.Contains(string(body), `"state":"Stable","members":1,"topics":["in"],"lag":2,"streams":true`)
	})

	const reset = "streams-groups --reset-offsets --group app --all-input-topics --to-latest "
	c.Fails(reset+"--execute --delete-all-internal-topics", "Group 'app' has members")
	c.Fails("streams-groups --delete --group app --group plain --delete-all-internal-topics", "'app' is not EMPTY", "not a streams group")
	c.Fails("streams-groups --delete-offsets --group app --input-topic in", "in 0 Error")
	raw.Ask[*kmsg.StreamsGroupHeartbeatResponse](t, c.Bootstrap, &kmsg.StreamsGroupHeartbeatRequest{Group: "app", MemberID: "m", MemberEpoch: -1})
	c.Fails(reset+"--execute --delete-internal-topic in", "not an internal topic")
	fixture.Contains(t, c.Run(reset+"--dry-run --export"), "in,0,3")
	fixture.Contains(t, c.Run("streams-groups --describe --group app"), "no active members", "app in 0 2")
	fixture.Contains(t, c.Run(reset+"--execute"), "app in 0 3")
	fixture.Contains(t, c.Run("streams-groups --describe --group app"), "app in 0 0")
	fixture.Contains(t, c.Run("topics list"), "app-store-changelog")
	state := func() string {
		return c.Run("topics --list") + c.Run("streams-groups --describe --group app --verbose")
	}
	before := state()
	for _, action := range []string{
		"--delete --delete-all-internal-topics",
		"--delete-offsets --all-input-topics",
		"--reset-offsets --all-input-topics --to-earliest --delete-all-internal-topics",
	} {
		fixture.Contains(t, c.Output("streams-groups --group app --dry-run "+action), "Dry run: would delete")
	}
	fixture.Equal(t, []string{state()}, before)
	c.Run("streams-groups --delete --all-groups --delete-all-internal-topics")
	fixture.Contains(t, c.AwaitGone("topics list", "app-store-changelog"), "in other")
	fixture.Equal(t, strings.Fields(c.Run("groups --list"))[3:], "plain", "Classic")
}

func TestInternalTopicsAreCreatedAsTheCaller(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, steadyGroups,
		fixture.With("authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true"))
	c.Run("topics create --topic in")
	raw.Coordinated(t, c.Bootstrap, "app")
	await := func(text string) {
		t.Helper()
		real.Until(t, patience, text, func() bool {
			r := join(t, c.Bootstrap, kmsg.TopicInfo{Topic: "log"}, kmsg.TopicInfo{Topic: "wide", ReplicationFactor: 9})
			return strings.Contains(fmt.Sprint(wire.Code(r.ErrorCode), r.Status), text)
		})
	}
	const allow = "acls add --allow-principal User:ANONYMOUS "
	c.Run(allow + "--topic log --operation Describe")
	c.Run(allow + "--cluster --operation Alter --operation ClusterAction")
	c.Await("acls list", "CLUSTER_ACTION")
	await("Internal topics are missing: log, wide; Unauthorized to CREATE on topics log.; Creation failed: wide (Replication factor")
	c.Run(allow + "--topic log --operation Create")
	await("Internal topics are missing: wide;")

	c.Run("acls add --allow-principal User:bob --topic in --operation Read")
	await("TOPIC_AUTHORIZATION_FAILED")
	c.Fails("streams-groups --describe --group app --state", "Topic authorization failed")
	c.Run("acls add --allow-principal User:bob --group app --operation Read")
	await("GROUP_AUTHORIZATION_FAILED")
}

func TestMirrorAndBackupCarryTheOffsetsOfAStreamsGroup(t *testing.T) {
	t.Parallel()
	store := []string{"backup.storage.root=" + t.TempDir(), "backup.encryption.secret=" + strings.Repeat("5e", 32)}
	source := running(t, fixture.With(store...))

	standby := fixture.Start(t, 1, steadyGroups)
	standby.Run("mirror create --name link --topics .* --source " + source.Bootstrap)
	real.Until(t, patience, "the mirrored offset", func() bool { return standby.Committed("app", "in", 0) == 1 })

	source.Await("backup now", "complete up to")
	restored := fixture.Start(t, 1, steadyGroups)
	restored.Run("restore --from " + fixture.PropertiesFile(t, store...))
	if r := join(t, restored.Bootstrap, kmsg.TopicInfo{Topic: "app-store-changelog"}); len(r.ActiveTasks) != 1 {
		t.Fatalf("join after the restore = %+v, want 1 active task", r)
	}
	fixture.Contains(t, restored.Run("streams-groups --describe --group app"), "app in 0 2")
}

//tier:release starts Kafka
func TestNoMemberJoinsUntilEveryBrokerServesStreamsGroups(t *testing.T) {
	t.Parallel()
	first := real.Barnabas(t, 1, "offsets.topic.num.partitions=1")
	raw.Coordinated(t, first.Addr, "app")
	kafka := real.Kafka(t, "3.9.1", 2, first.Keeper)
	await := func(code wire.Code) {
		t.Helper()
		real.Until(t, patience, code.String(), func() bool { return wire.Code(join(t, first.Addr).ErrorCode) == code })
	}
	await(wire.UnsupportedVersion)
	kafka.Stop()
	await(wire.None)
}
