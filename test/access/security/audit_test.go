//go:build interop

package security

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

// auditedBroker has the super user alice, and bob, who may do nothing. All its secrets have secretMark.
type auditedBroker struct {
	*real.BarnabasBroker
	alice, bob fixture.User
	registry   string
}

const plainLogin = "org.apache.kafka.common.security.plain.PlainLoginModule required "

func startAuditedBroker(t *testing.T) *auditedBroker {
	clients := "127.0.0.1:" + real.FreePort(t)
	b := &auditedBroker{registry: "127.0.0.1:" + real.FreePort(t)}
	b.BarnabasBroker = real.Barnabas(t, 1,
		"listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+clients,
		"sasl.enabled.mechanisms=PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config="+plainLogin+
			fmt.Sprintf(`user_alice="%[1]salice" user_bob="%[1]sbob";`, secretMark),
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:alice;User:ANONYMOUS",
		"delegation.token.secret.key="+secretMark+"tokens", "password.encoder.secret="+secretMark+"encoder",
		"backup.storage.root="+t.TempDir(), "backup.encryption.secret="+secretMark+"the-backup-of-this-cluster",
		"schema.registry.listen="+b.registry, "schema.registry.security.listener=SASL_PLAINTEXT",
		"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1",
	)
	user := func(name string) fixture.User {
		properties := []string{
			"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
			fmt.Sprintf(`sasl.jaas.config=%susername="%s" password="%s";`, plainLogin, name, secretMark+name),
		}
		return fixture.UserOf(t, clients).As(properties, kgo.SASL(plain.Auth{User: name, Pass: secretMark + name}.AsMechanism()))
	}
	b.alice = user("alice")
	b.bob = user("bob")
	return b
}

// expect waits for an audit line of a user that has all the parts.
func (b *auditedBroker) expect(t *testing.T, user string, parts ...string) {
	t.Helper()
	parts = append(parts, "msg=audit node=1 principal=User:"+user+" address=127.0.0.1:")
	b.UntilRunning(time.Minute, "an audit line with "+strings.Join(parts, ", "), func() bool {
		for line := range strings.Lines(b.Output()) {
			matches := true
			for _, part := range parts {
				matches = matches && strings.Contains(line, part)
			}
			if matches {
				return true
			}
		}
		return false
	})
}

func (b *auditedBroker) askRegistry(t *testing.T, user, method, path, body string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+b.registry+path, strings.NewReader(body))
	fixture.Check(t, err)
	request.SetBasicAuth(user, secretMark+user)
	response, err := http.DefaultClient.Do(request)
	fixture.Check(t, err)
	fixture.Check(t, response.Body.Close())
}

func TestEveryAdministrativeChangeIsAuditedWithoutSecrets(t *testing.T) {
	t.Parallel()
	b := startAuditedBroker(t)
	run := func(line string, parts ...string) {
		t.Helper()
		b.alice.Run(line)
		b.expect(t, "alice", parts...)
	}
	run("configs --alter --broker-logger 1 --add-config root=ERROR", "resource_type=broker-logger resource=1 outcome=success values.root=ERROR")
	run("topics --create --topic orders --config retention.ms=7000000", "listener=SASL_PLAINTEXT",
		"action=CreateTopics resource_type=topic resource=orders outcome=success", "values.retention.ms=7000000")
	b.alice.Produce("orders", "a=1", "b=2")
	run("configs --alter --broker-logger 1 --add-config root=DEBUG", "values.root=DEBUG")
	run("configs --alter --topic orders --add-config retention.ms=9000000", "resource=orders outcome=success values.retention.ms=9000000")
	run("topics --alter --topic orders --partitions 2", "action=CreatePartitions", "outcome=success values.partitions=2")
	run("configs --alter --user carol --add-config SCRAM-SHA-256=[password="+secretMark+"carol]",
		"resource_type=user resource=carol outcome=success values.SCRAM-SHA-256=")
	run("configs --alter --user carol --add-config producer_byte_rate=10000000", `resource="user=carol" outcome=success values.producer_byte_rate=10000000`)
	run("acls --add --allow-principal User:carol --operation Read --topic orders", "action=CreateAcls", "outcome=success", "values.principal=User:carol")
	run("acls --remove --force --topic orders", "action=DeleteAcls resource_type=acl resource=orders outcome=success", "values.operation=Read")
	run("consumer-groups --reset-offsets --group g --topic orders:0 --to-offset 1 --execute",
		"action=OffsetCommit resource_type=group resource=g outcome=success values.offset.orders-0=1")
	run("consumer-groups --delete-offsets --group g --topic orders:1", "action=OffsetDelete", "outcome=success")
	run("consumer-groups --delete --group g", "action=DeleteGroups resource_type=group resource=g outcome=success")
	run("rebalance --execute", "action=balance.submit", "outcome=success")
	run("backup now", "action=backup.now", "outcome=success")
	run("restore --topic orders --as before", "action=restore.run resource_type=topic resource=orders outcome=success values.as=before")
	run("topics --empty --topic orders", "action=DeleteRecords", "outcome=success", "values.offset.0=2")

	b.alice.Fails("accept-loss --topic orders --partition 0 --offsets 0-1", "nothing was changed")
	b.expect(t, "alice", "action=damage.accept-loss resource_type=topic resource=orders", "values.first_offset=0 values.last_offset=1")
	b.alice.Output("configs --alter --broker 1 --add-config listener.name.sasl_plaintext.ssl.key.password=" + secretMark + "key")
	b.expect(t, "alice", "resource_type=broker resource=1", "ssl.key.password=[hidden]")
	misspelled := []kadm.AlterConfig{{Name: "ssl.key.pasword", Value: new(secretMark + "typo")}}
	_, err := b.alice.Admin().ValidateAlterTopicConfigs(b.alice.Context(), misspelled, "orders")
	fixture.Check(t, err)
	b.expect(t, "alice", "outcome=failed error=INVALID_CONFIG values.ssl.key.pasword=[hidden] values.validate_only=true")

	token, err := b.alice.Admin().CreateDelegationToken(b.alice.Context(), kadm.CreateDelegationToken{})
	fixture.Check(t, err)
	_, err = b.alice.Admin().ExpireDelegationToken(b.alice.Context(), token.HMAC, -time.Millisecond)
	fixture.Check(t, err)
	b.expect(t, "alice", "action=CreateDelegationToken", token.TokenID, "outcome=success values.owner=User:alice")
	b.expect(t, "alice", "action=ExpireDelegationToken", token.TokenID, "outcome=success")

	source := fixture.PropertiesFile(t, "sasl.jaas.config="+plainLogin+`username="m" password="`+secretMark+`mirror";`)
	b.bob.Fails("mirror create --name east --topics orders --source " + b.Addr + " --source-config " + source)
	b.expect(t, "bob", "action=mirror.create resource_type=link resource=east outcome=denied", "values.secrets=[hidden]")
	_, err = b.bob.Admin().DeleteTopic(b.bob.Context(), "orders")
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("bob's deletion of a topic: error = %v, want TopicAuthorizationFailed", err)
	}
	b.expect(t, "bob", "action=DeleteTopics resource_type=topic resource=orders outcome=denied error=TOPIC_AUTHORIZATION_FAILED")

	for range 3 {
		b.askRegistry(t, "alice", "POST", "/subjects/orders-value/versions", `{"schema":"\"string\""}`)
	}
	b.askRegistry(t, "alice", "PUT", "/config", `{"compatibility":"NONE"}`)
	b.askRegistry(t, "bob", "DELETE", "/subjects/orders-value", "")
	b.askRegistry(t, "alice", "DELETE", "/subjects/orders-value", "")
	b.expect(t, "alice", `action="POST /subjects/{subject}/versions"`, "resource=orders-value outcome=success values.id=1")
	b.expect(t, "alice", `action="PUT /config" resource_type=registry`, "outcome=success values.compatibility=NONE")
	b.expect(t, "bob", `action="DELETE /subjects/{subject}"`, "outcome=denied")
	b.expect(t, "alice", `action="DELETE /subjects/{subject}" resource_type=subject resource=orders-value outcome=success`)
	b.askRegistry(t, "alice", "DELETE", "/subjects/orders-value/versions/latest?permanent=true", "")
	b.expect(t, "alice", `action="DELETE /subjects/{subject}/versions/{version}"`, "outcome=success values.version=1 ")
	fixture.Lacks(t, b.Output(), "link.id") // each command makes one up

	// A broker's client id does not hide a deletion.
	stop := kmsg.NewPtrStopReplicaRequest()
	stop.IsKRaftController = true // kmsg swaps two fields of version 4, so this is the epoch 1
	stop.Topics = []kmsg.StopReplicaRequestTopic{{
		Topic: "before", PartitionStates: []kmsg.StopReplicaRequestTopicPartitionState{{LeaderEpoch: -2, Delete: true}},
	}}
	_, err = stop.RequestWith(b.alice.Context(), b.alice.Client(kgo.ClientID("1"), kgo.MaxVersions(nil)).Broker(1))
	fixture.Check(t, err)
	b.expect(t, "alice", "action=StopReplica resource_type=topic resource=before outcome=success values.replica.0=delete")
	run("topics --delete --topic orders", "action=DeleteTopics resource_type=topic resource=orders outcome=success")

	if n := strings.Count(b.Output(), `action="POST /subjects`); n != 1 {
		t.Errorf("%d lines for one registration and two repeats", n)
	}
	fixture.Lacks(t, b.Output(), secretMark, base64.StdEncoding.EncodeToString(token.HMAC), string(token.HMAC))
}
