//go:build interop

package mirror

import (
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

//tier:release runs a cluster to check a report
func TestEveryCommandListsWhatWillNotCarryOver(t *testing.T) {
	t.Parallel()
	secured := func() (c fixture.User, addr string) {
		addr = "127.0.0.1:" + real.FreePort(t)
		c, _ = single(t, append(authorizer, "listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+addr, "sasl.enabled.mechanisms=PLAIN",
			"listener.name.sasl_plaintext.plain.sasl.jaas.config="+plainModule+`user_link="secret";`)...)
		return c, addr
	}
	login := fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
		"sasl.jaas.config="+plainModule+`username="link" password="secret";`)
	const allow = "acls --add --allow-principal User:"
	from, sourceAddr := secured()
	to, addr := secured()
	for _, topic := range []string{"t-first", "t-second", "t-taken", "t-unreadable", "other", "_schemas"} {
		from.CreateTopic(topic, 1)
	}
	to.CreateTopic("t-taken", 1)
	writeBatches(from, "t-first", "a b")
	commit(from, "g", "t-first", 1)
	from.Succeeds(allow + "link --operation Read --operation DescribeConfigs --topic *")
	from.Succeeds("acls --add --deny-principal User:link --operation DescribeConfigs --topic t-unreadable")
	from.Succeeds(allow + "admin --operation Alter --cluster")
	from.Succeeds(allow + "app --operation Write --topic future- --resource-pattern-type prefixed")
	from.Succeeds("configs --alter --add-config SCRAM-SHA-256=[password=secret] --entity-type users --entity-name alice")

	// Without Describe on groups or on the cluster, the source responds as if it had no groups.
	create := "mirror create --name t --topics t-.* --source " + sourceAddr + " --source-config " + login
	to.Succeeds("mirror create --name blind --topics other --source " + sourceAddr + " --source-config " + login)
	fixture.Check(t, contains(promoteLink(to, "blind"), "groups: the link sees none", "users: they could not be compared",
		"ACLs: they could not be compared"))

	from.Succeeds(allow + "link --operation Describe --cluster --group *")
	from.CreateTopic("another", 1)
	list := []string{
		"Groups whose offsets are copied (1):\n  g\n",
		"topic t-taken: it already exists",
		"topic t-unreadable: it could not be created here yet",
		"topic another: the link's pattern does not match it",
		"barnabas schemas copy",
		"ALLOW User:admin from * to ALTER CLUSTER",
		"TOPIC:PREFIXED:future-: it covers no mirrored topic",
		"user alice: ",
	}
	to.Succeeds(create+" --acls", list...)
	to.Fails("mirror status --name t", append(list, "topic t-taken is not mirrored", "delete it here")...)
	to.Fails("status --output json", `"mirror-topic-skipped"`, `"mirror-topic"`,
		"barnabas topics --delete --topic t-taken")
	fixture.Check(t, contains(promoteLink(to, "t", "--topics t-first"), list...))
	to.AwaitCommitted("g", "t-first", 1)

	// This user may describe the cluster and, by the copied ACL, any topic but these.
	to.Succeeds(allow + "link --operation Describe --cluster")
	to.Succeeds("acls --add --deny-principal User:link --operation Describe --topic t-second --topic t-taken --topic t-unreadable")
	out := to.At(addr).Output("mirror status --name t --output json --command-config " + login)
	fixture.Contains(t, out, "t-first", "that you may not describe has a problem")
	fixture.Lacks(t, out, `"t-second"`, `"t-taken"`, `"t-unreadable"`, "topic t-taken", "of t-unreadable")

	to.Succeeds("mirror failover --name t", list[1:]...)
	fixture.Contains(t, to.Succeeds("mirror status --name t", list[1:]...), "keeps the source's credentials")
	fixture.Lacks(t, to.Succeeds("mirror delete --name t"), "keeps the source's credentials")
}

//tier:release runs a cluster to check a report
func TestASourceThatIsLostDuringASyncLeavesTrueFindings(t *testing.T) {
	t.Parallel()
	from, source := single(t)
	apis := oldAPIs(map[kmsg.Key]int16{kmsg.DescribeACLs: 1, kmsg.DescribeUserSCRAMCredentials: 0})
	front := startFront(t, vendor{versions: apis, ownConfigs: true}, source.Addr)
	to, _ := single(t)
	from.CreateTopic("t", 1)
	writeBatches(from, "t", "a b")
	commit(from, "g", "t", 1)
	const unknown = "could not be compared"
	fixture.Lacks(t, to.Succeeds("mirror create --without-cuts --name t --topics t.* --source "+front.address.String()), unknown)
	to.AwaitCommitted("g", "t", 1)

	// One sync finds a new topic, and an offset that waits for it. The topic makes it compare the ACLs again.
	to.Succeeds("mirror pause --name t")
	from.CreateTopic("t-new", 1)
	leaveOpen(from, "t-new")
	commit(from, "g", "t", 2)
	front.lostAt.Store(new(kmsg.DescribeACLs))
	to.Succeeds("mirror resume --name t")
	fixture.Lacks(t, to.Await("mirror status", "cannot read from the source"), unknown)
	fixture.Lacks(t, to.Succeeds("mirror failover --name t"), unknown)
	fixture.Check(t, expect("the offset", to.Committed("g", "t", 0), 1))
}
