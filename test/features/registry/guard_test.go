//go:build interop

package registry

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"barnabas/barnabastest"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

const guardSetting = "schema.registry.guard.enable"

func liftGuard(t *testing.T, admin *kadm.Client) {
	t.Helper()
	altered, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: guardSetting, Value: new("false")}})
	must(t, err)
	must(t, altered[0].Err)
}

// deleteUnguarded repeats the deletion until the controller has the setting.
func deleteUnguarded(t *testing.T, admin *kadm.Client) {
	t.Helper()
	liftGuard(t, admin)
	real.Until(t, patience, "the deletion of _schemas", func() bool {
		_, err := admin.DeleteTopic(t.Context(), "_schemas")
		return err == nil || errors.Is(err, kerr.UnknownTopicOrPartition)
	})
}

func TestOwnedTopicCannotBeLostByAnAdministrator(t *testing.T) {
	t.Parallel()
	c, a := start(t, barnabastest.WithTopic("_schemas", 1), barnabastest.WithProperty("log.cleanup.policy", "compact"))
	user := fixture.UserOf(t, c.Addrs()[0])
	admin := user.Admin()
	a.run(`POST /subjects/s/versions {"schema":<a>} => {"id":1}`)

	const alter = "configs --alter --topic _schemas "
	for _, line := range []string{
		"topics --delete --topic _schemas",
		"topics --empty --topic _schemas",
		"topics --alter --topic _schemas --partitions 2",
		alter + "--add-config cleanup.policy=[compact,delete]",
		alter + "--delete-config cleanup.policy", // it was inherited, and is now the topic's own
	} {
		user.Fails(line, guardSetting)
	}
	user.Run(alter + "--add-config segment.ms=3600000")

	replaced, err := admin.AlterTopicConfigsState(t.Context(), []kadm.AlterConfig{{Name: "segment.ms", Value: new("1000")}}, "_schemas")
	must(t, err)
	fixture.Contains(t, replaced[0].ErrMessage, guardSetting)

	topics, err := admin.ListTopics(t.Context(), "_schemas")
	must(t, err)
	byID := kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: topics["_schemas"].ID}}}
	deleted, err := byID.RequestWith(t.Context(), user.Client())
	must(t, err)
	if code := deleted.Topics[0].ErrorCode; code != kerr.PolicyViolation.Code {
		t.Fatalf("a deletion by id gives the code %d", code)
	}

	_, err = admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "log.cleanup.policy", Value: new("delete")}})
	must(t, err)
	fixture.Contains(t, user.Run("configs --describe --topic _schemas"), "cleanup.policy=compact")
	a.run(`
		POST /subjects/t/versions {"schema":<b>} => {"id":2}
		DELETE /subjects/t => [1]
		DELETE /subjects/t?permanent=true => [1]
		PUT /mode/u {"mode":"IMPORT"} => {}
		POST /subjects/u/versions {"schema":<c>,"id":9} => {"id":9}`)
}

func TestWritesNeedClusterActionUnlessAnotherRegistryRuns(t *testing.T) {
	t.Parallel()
	address := "127.0.0.1:" + real.FreePort(t)
	options := clientListener(address, "SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN", plainUsers,
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS;User:admin")
	c, a := start(t, append(options, compactedTopic...)...)
	a = a.as("admin", "a")
	operator := kafka(t, c.Addrs())
	_, err := kadm.NewClient(operator).CreateACLs(t.Context(), kadm.NewACLs().Allow("User:writer").AllowHosts().Topics("*").
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite))
	must(t, err)
	write := func(key, value string) error {
		writer := kafka(t, []string{address}, kgo.SASL(plain.Auth{User: "writer", Pass: "w"}.AsMechanism()), kgo.DisableIdempotentWrite())
		defer writer.Close()
		return writer.ProduceSync(t.Context(), &kgo.Record{Topic: "_schemas", Key: []byte(key), Value: []byte(expand(value))}).FirstErr()
	}
	writeSchema := func(id int) error {
		return write(fmt.Sprintf(`{"keytype":"SCHEMA","subject":"other","version":%d,"magic":1}`, id),
			fmt.Sprintf(`{"subject":"other","version":%d,"id":%[1]d,"schema":<other>,"deleted":false}`, id))
	}
	rejected := func(err error) {
		t.Helper()
		if !errors.Is(err, kerr.PolicyViolation) {
			t.Fatalf("write error = %v, want POLICY_VIOLATION", err)
		}
	}

	real.Until(t, patience, "a write to a topic that is not ours", func() bool { return writeSchema(1) == nil })
	a.run(`POST /subjects/s/versions {"schema":<a>} => {"id":2}`)
	rejected(writeSchema(2))
	rejected(write(`{"keytype":"NOOP","subject":"__barnabas_highest_id","magic":0}`, `{"id":2147483647}`))
	must(t, write(`{"keytype":"NOOP","magic":0}`, "null"))
	console := fixture.UserOf(t, address).Command("console-producer --topic _schemas --producer.config " +
		fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
			`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="writer" password="w";`))
	console.Stdin = strings.NewReader("line\n")
	_, printed, _ := real.Try(t, patience, console)
	fixture.Contains(t, printed, "ClusterAction", guardSetting)

	member := joinRegistryGroup(t, operator)
	must(t, writeSchema(3))
	leave := kmsg.LeaveGroupRequest{Group: "schema-registry", MemberID: member, Members: []kmsg.LeaveGroupRequestMember{{MemberID: member}}}
	_, err = leave.RequestWith(t.Context(), operator)
	must(t, err)
	rejected(writeSchema(2))
	a.run(`
		GET /schemas/ids/2 => {"schema":<a>}
		POST /subjects/t/versions {"schema":<b>} => {"id":4}`)
}

func TestTopicOfAnotherRegistryIsNotGuarded(t *testing.T) {
	t.Parallel()
	c, a := start(t, compactedTopic...)
	client := kafka(t, c.Addrs())
	produce(t, client, foreignRecords)
	a.run(`GET /schemas/ids/7 => {"schema":<a>}`)
	_, err := kadm.NewClient(client).DeleteTopic(t.Context(), "_schemas")
	must(t, err)
}

func backedUp(root string) fixture.Option {
	return fixture.With("backup.storage.root="+root, "backup.encryption.secret=a secret of the tests")
}

func registryOf(t *testing.T, c *fixture.Cluster) api { return at(t, "http://"+c.Node(1).Registry) }
