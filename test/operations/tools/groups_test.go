//go:build interop

package tools

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// joinAsWorker makes a group of Kafka Connect's protocol, and returns what makes its member leave.
func joinAsWorker(u fixture.User, group string) (leave func()) {
	t, k := u.T(), u.Client()
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group = group
	join.SessionTimeoutMillis = 300_000
	join.RebalanceTimeoutMillis = 300_000
	join.ProtocolType = "connect"
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "sessioned", Metadata: []byte{1}}}

	sync := kmsg.NewPtrSyncGroupRequest()
	u.Eventually(func() error {
		joined, err := join.RequestWith(u.Context(), k)
		fixture.Check(t, err)
		join.MemberID = joined.MemberID
		sync.Generation = joined.Generation
		return kerr.ErrorForCode(joined.ErrorCode)
	})

	sync.Group = group
	sync.MemberID = join.MemberID
	sync.ProtocolType = &join.ProtocolType
	sync.Protocol = new("sessioned")
	synced, err := sync.RequestWith(u.Context(), k)
	fixture.Check(t, err)
	fixture.Check(t, kerr.ErrorForCode(synced.ErrorCode))

	return func() {
		request := &kmsg.LeaveGroupRequest{Group: group, MemberID: join.MemberID, Members: []kmsg.LeaveGroupRequestMember{{MemberID: join.MemberID}}}
		_, err := request.RequestWith(u.Context(), k)
		fixture.Check(t, err)
	}
}

// joinAndCommit returns a member of a group that has committed the first record of partition 0.
func joinAndCommit(u fixture.User, group, topic string, options ...kgo.Opt) *kgo.Client {
	k := u.Client(append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())...)
	fetches := k.PollRecords(u.Context(), 1)
	fixture.Check(u.T(), fetches.Err())
	fixture.Check(u.T(), k.CommitRecords(u.Context(), fetches.Records()...))
	return k
}

//tier:release runs a cluster for a rarer case of a command
func TestGroupsTakesAGroupOfAnyType(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With("authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true"))
	c.CreateTopic("t", 2)
	c.Produce("t", "a=1", "b=2", "c=3")

	members := []*kgo.Client{joinAndCommit(c.User, "classic", "t"), joinAndCommit(c.User, "modern", "t", kgo.ServerSideBalancer())}
	leave := joinAsWorker(c.User, "connect")
	c.CreateStreamsGroup("streams", "t")
	c.Run("share-groups create share --topic t")
	c.Run("share-groups reset-offsets share --topic t:0 --to-offset 1 --execute")

	// A missing group hides none of the others.
	c.Exits(1, "groups describe classic modrn modern share streams connect",
		"classic t 0 1 3 2", "modern t 0 1 3 2", "share t 0 1 2", "streams t 0 2", "Did you mean modern?", "its protocol, connect,", "CONSUMER-ID")
	c.Exits(1, "share-groups describe classic share", "share t 0 1 2", "'classic' does not exist")
	var described struct {
		Groups []struct{ Group, Type, Protocol string }
	}
	fixture.Check(t, json.Unmarshal([]byte(c.Run("groups describe --all-groups -o json")), &described))
	var kinds []string
	for _, g := range described.Groups {
		kinds = append(kinds, g.Group+" "+g.Type+" "+g.Protocol)
	}
	fixture.Equal(t, kinds, "classic Classic consumer", "connect Classic connect", "modern Consumer consumer", "share Share share", "streams Streams streams")

	for line, want := range map[string]string{
		"groups reset-offsets classic --to-earliest --execute":        "has members",
		"groups reset-offsets modern --to-earliest":                   "has members",
		"groups reset-offsets connect --to-earliest --topic t":        "no offsets to reset",
		"groups reset-offsets nope --to-earliest --topic t --execute": "'nope' does not exist",
		"groups reset-offsets share":                                  "--to-earliest",
		"groups delete classic":                                       "has members",
		"groups delete connect --dry-run":                             "has members",
		"groups delete share,streams":                                 "repeat -g",
		"groups delete share --topic t":                               "does not take --topic",
		"consume t -g share":                                          "is a share group",
		"consume t -g streams":                                        "is a streams group",
		"consume t -g connect":                                        "is a connect group",
	} {
		c.Exits(1, line, want)
	}

	// Without the right to its topic, a user still sees who is in a group.
	const deny = " --deny-principal User:ANONYMOUS --topic t --operation Describe"
	c.Run("acls add" + deny)
	c.Await("groups describe classic", "may not describe all of its topics", "CONSUMER-ID")
	c.Run("acls remove --force" + deny)
	c.Await("groups describe classic", "classic t 0 1 3 2")

	leave()
	for _, k := range members {
		k.Close()
	}
	for _, group := range []string{"classic", "modern", "share", "streams"} {
		c.Await("groups reset-offsets "+group+" --to-current", "NEW-OFFSET")
		reset := "groups reset-offsets " + group + " --export "
		c.Succeeds(reset+"--to-earliest", "t,0,0", "without --execute")
		c.Succeeds(reset+"--shift-by 1 --execute", "t,0,2")
		c.Succeeds(reset+"--to-current", "t,0,2")
		fixture.Equal(t, strings.Fields(c.Run(reset+"--to-latest --execute")), "t,0,3", "t,1,0")
		fixture.Contains(t, produceLines(t, c.User, 0, reset+"--from-file - --execute", "t,0,1"), "t,0,1")
		fixture.Equal(t, strings.Fields(c.Run(reset+"--rewind 1h --topic t:0 --execute")), "t,0,0")
	}
	c.Succeeds("groups list", "modern Consumer", "share Share", "streams Streams")

	const all = "groups delete -g classic -g modern -g share -g streams -g connect"
	c.Succeeds(all+" --dry-run", "would delete group connect", "would delete group share")
	c.Exits(1, all+" -g nope", "Deleted group classic", "Deleted group streams", "'nope' does not exist")
	fixture.Equal(t, strings.Fields(c.Run("groups list")), "GROUP", "TYPE", "PROTOCOL")

	// This user may describe one group, and nothing else.
	c.Commit("only", "t", 0, 1)
	c.Run("acls add --deny-principal User:ANONYMOUS --group denied")
	c.Await("consume t -g denied --dry-run", "not authorized")
	own := filepath.Join(t.TempDir(), "own.properties")
	fixture.Check(t, os.WriteFile(own, []byte("client.id=own\n"), 0o600))
	denial := c.Exits(1, "consume t -g denied --command-config "+own, "to read group denied", "An administrator must run", "users grant USER --group denied")
	fixture.Lacks(t, denial, "shard", own)

	// The hint is for the file's cluster if only the file names one.
	fixture.Check(t, os.WriteFile(own, []byte("bootstrap.servers="+c.Bootstrap+"\n"), 0o600))
	_, denial, _ = real.Try(t, time.Minute, exec.Command(real.Binary(t), "consume", "t", "-g", "denied", "--command-config", own))
	fixture.Contains(t, denial, "--bootstrap-server "+c.Bootstrap+" --command-config ADMIN_FILE")

	// That _schemas is hidden is no sign of a registry that is down.
	c.CreateTopic("framed", 1)
	c.Produce("framed", "k=\x00\x00\x00\x00\x01abc")
	c.Run("acls add --deny-principal User:ANONYMOUS --topic _schemas")
	c.Await("consume _schemas", "not authorized")
	c.Succeeds("consume framed -g framed", "abc")

	c.Run("acls add --allow-principal User:ANONYMOUS --group only --operation Describe")
	c.Run("acls add --allow-principal User:other --group * --topic *")
	c.Try("acls add --allow-principal User:other --cluster") // it can no longer list what it has added
	c.Await("acls list", "not authorized")
	c.Succeeds("groups describe only --state", "Empty")
	c.Succeeds("groups describe only", "no offsets in a topic that you may see")
	c.Exits(1, "groups describe another", "not authorized")
	c.Exits(1, "groups delete only", "not authorized")
}

// Kafka 2.8 names no types in ListGroups, and lacks the requests of the newer ones.
//
//tier:release starts Kafka to repeat what another test does on Barnabas
func TestGroupsAndConsumeWorkOnAKafkaWithoutGroupTypes(t *testing.T) {
	t.Parallel()
	c := fixture.SharedKafka(t, "2.8.2")
	c.CreateTopic("typeless", 1)
	c.Produce("typeless", "a=1", "b=2", "c=3")

	fixture.Equal(t, strings.Fields(c.Run("consume typeless -g typeless -n 2")), "1", "2")
	c.Succeeds("groups describe typeless", "typeless typeless 0 2 3 1")
	c.Exits(1, "groups describe other", "'other' does not exist")
	c.Run("groups reset-offsets typeless --to-earliest --execute")
	fixture.Equal(t, strings.Fields(c.Run("consume typeless -g typeless")), "1", "2", "3")
	c.Succeeds("groups delete typeless", "Deleted group typeless")
}
