//go:build interop

package mirror

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

const plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule required "

func TestSecuredClusters(t *testing.T) {
	t.Parallel()
	const password = "correct-horse"
	stores := real.PEM(t)
	secured := func() (fixture.User, *fixture.Node, string) {
		addr := "127.0.0.1:" + real.FreePort(t)
		c, b := single(t, "listeners=PLAINTEXT://{addr},SASL_SSL://"+addr, "sasl.enabled.mechanisms=PLAIN",
			"listener.name.sasl_ssl.plain.sasl.jaas.config="+plainModule+`user_link="`+password+`";`,
			"ssl.keystore.type=PEM", "ssl.keystore.location="+stores.Server, "listener.name.sasl_ssl.ssl.client.auth=required",
			"ssl.truststore.type=PEM", "ssl.truststore.location="+stores.Authority,
			"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
		return c, b, addr
	}
	credentials := func(password string) []string {
		return []string{"security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", "ssl.keystore.location=" + stores.Client,
			"ssl.truststore.location=" + stores.Authority,
			"sasl.jaas.config=" + plainModule + `username="link" password="` + password + `";`}
	}
	login := func(password string) string { return fixture.PropertiesFile(t, credentials(password)...) }
	from, _, sourceAddr := secured()
	to, broker, addr := secured()
	from.CreateTopic("t", 1)
	writeBatches(from, "t", "a")
	commit(from, "g", "t", 1)
	const allow = "acls --add --allow-principal User:"
	from.Succeeds(allow + "link --operation Read --operation DescribeConfigs --topic t")
	from.Succeeds(allow + "link --operation Describe --group * --cluster")
	from.Succeeds(allow + "copied --allow-principal User:both --operation Write --topic t --topic unrelated")
	to.Succeeds(allow + "both --operation Write --topic t")

	operator := to.At(addr).As(credentials(password))
	create := "mirror create --acls --name t --topics .* --source " + sourceAddr + " --source-config "
	operator.Fails("mirror status", "needs Describe")
	operator.Fails(create+login(password), "needs Alter on")
	to.Succeeds(allow + "link --operation Alter --cluster")
	operator.Fails(create+login(password), "needs AlterConfigs")
	to.Succeeds(allow + "link --operation AlterConfigs --cluster")
	operator.Fails(create+login("wrong"), "SASL_AUTHENTICATION_FAILED")
	shown := operator.Succeeds(create + login(password))
	to.Fails("mirror update --name t --source "+from.Bootstrap, "needs --source-config")
	shown += to.Succeeds("mirror update --name t --rate-limit 1000000 --source-config " + login(password))

	fixture.Check(t, os.Remove(stores.Client)) // brokers have its content
	broker.Stop()
	shown += broker.Output()
	broker.Restart(t)
	writeBatches(from, "t", "b")
	awaitValues(to, "t", "a b")
	to.AwaitCommitted("g", "t", 1)
	fixture.Lacks(t, from.Output("clients --failing"), "__consumer_offsets") // a denial in every sync would raise an alert
	to.Await("acls --list", "User:copied")
	from.Succeeds("acls --remove --force --allow-principal User:copied --allow-principal User:both --operation Write --topic t")
	to.Eventually(func() error {
		out := to.Succeeds("acls --list", "User:both")
		return expect(out, strings.Contains(out, "User:copied") || strings.Contains(out, "unrelated"), false)
	})

	from.Succeeds("acls --remove --force --allow-principal User:link --operation Describe --cluster")
	from.Succeeds(allow + "link --deny-principal User:eve --operation Read --operation DescribeConfigs --topic later")
	from.CreateTopic("later", 1)
	to.Await("mirror status", "new topics wait for their ACLs", "CLUSTER_AUTHORIZATION_FAILED")
	fixture.Check(t, expect("a topic without its ACLs", strings.Contains(to.Succeeds("topics --list"), "later"), false))
	from.Succeeds(allow + "link --operation Describe --cluster")
	to.Await("topics --list", "later")
	to.Succeeds("acls --list --topic later", "User:eve", "DENY")

	shown += to.Succeeds("mirror status --output json")
	shown += real.Run(t, patience,
		exec.Command(real.Binary(t), "zookeeper-shell", broker.Keeper, "get", "/barnabas_mirror/links/t"))
	fixture.Check(t, contains(shown, "encryptedPassword"))
	if strings.Contains(shown, password) || strings.Contains(shown, "PRIVATE KEY") {
		t.Errorf("a secret was shown:\n%s", shown)
	}
}

var authorizer = []string{"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"}

func TestRevocationsFollowAReversedLink(t *testing.T) {
	t.Parallel()
	primary, _ := single(t, authorizer...)
	standby, _ := single(t, authorizer...)
	const read = " --operation Read --topic t --allow-principal User:"
	primary.CreateTopic("t", 1)
	primary.Succeeds("acls --add" + read + "early --allow-principal User:late")
	createLink(standby, "t", primary, "--acls")
	promoteLink(standby, "t")
	standby.Succeeds("acls --remove --force" + read + "early")
	followLink(primary, "t", standby, "--acls")
	primary.Await("mirror status", "exist only here", "(1): ALLOW User:early")
	standby.Succeeds("acls --remove --force" + read + "late")
	primary.Eventually(func() error {
		out := primary.Succeeds("acls --list", "User:early")
		return expect(out, strings.Contains(out, "User:late"), false)
	})
	fixture.Check(t, contains(promoteLink(primary, "t"), "ALLOW User:early"))
}

func TestAWildcardAllowComesWithItsDeny(t *testing.T) {
	t.Parallel()
	from, _ := single(t, authorizer...)
	to, _ := single(t, authorizer...)
	from.CreateTopic("t", 1)
	from.Succeeds("acls --add --operation Read --topic * --allow-principal User:eve")
	from.Succeeds("acls --add --operation Read --topic private --deny-principal User:eve --deny-principal User:bob")
	createLink(to, "t", from, "--acls")
	to.Await("acls --list", "ALLOW")
	out := to.Succeeds("acls --list --topic private", "User:eve", "DENY")
	fixture.Check(t, expect(out, strings.Contains(out, "User:bob"), false))
}

func TestBadRequestsChangeNothing(t *testing.T) {
	t.Parallel()
	from, _ := single(t)
	to, _ := single(t)
	create := "mirror create --source " + from.Bootstrap
	elsewhere := "mirror create --name n --topics t --source "
	oversized := fixture.PropertiesFile(t, "client.id="+strings.Repeat("x", 1<<20))
	kerberos := fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT")
	for _, c := range [][2]string{
		{"mirror", "Name an action: create"},
		{"mirror pause --name absent", "no link named"},
		{"mirror pause --name n --topics t", "does not apply"},
		{create + " --name a/b --topics t", "a link's name"},
		{create + " --name n --topics (", "regular expression"},
		{create + " --name n --topics *", "'.*'"},
		{create + " --name n --topics t --acls", "needs an authorizer"},
		{"mirror follow --name n --topics t --source " + from.Bootstrap, "has mirrored none"},
		{create + " --name n --topics t --truncate", "does not apply"},
		{create + " --name n --topics t --source-config " + kerberos, "GSSAPI"},
		{create + " --name n --topics t --source-config " + oversized, "the limit is"},
		{elsewhere + to.Bootstrap, "is this cluster"},
		{elsewhere + "127.0.0.1:" + real.FreePort(t), "cannot read from"},
	} {
		to.Fails(c[0], c[1])
	}
	to.Succeeds("mirror status", "no links")

	from.CreateTopic("__internal", 1)
	from.CreateTopic("t", 1)
	to.Succeeds(create+" --name typo --topics tt", "mirrors no topic")
	to.Await("mirror promote --name typo --timeout 300ms --quiet-period 1ms", "changed nothing", "mirrors no topic", "mirror delete --name typo")
	to.Succeeds(create+" --name n --topics .*", "1 topic ")
	to.Fails(create+" --name n --topics t", "already exists")
	to.Succeeds(create+" --name second --topics other,t{1,2}", "link n mirrors it")
}

//tier:release runs a cluster for a rarer case
func TestRateLimit(t *testing.T) {
	t.Parallel()
	from, _ := single(t)
	to, _ := single(t)
	from = from.Using(kgo.ProducerBatchCompression(kgo.NoCompression()))
	from.CreateTopic("t", 1)
	large := fmt.Sprintf("%0100000d", 0)
	writeBatches(from, "t", large, large, large)
	createLink(to, "t", from, "--rate-limit 10") // the first batch uses up hours
	to.Await("mirror status", "t mirroring 1 2 ")
	to.Fails("mirror promote --name t --timeout 1s --quiet-period 1ms", "up to offset 1 of 3")
	to.Succeeds("mirror update --name t --rate-limit 0")
	awaitEqual(to, from, "t", 1)
}

func TestTheCopyOfADeletedTopicKeepsItsDenies(t *testing.T) {
	t.Parallel()
	from, _ := single(t, authorizer...)
	to, _ := single(t, authorizer...)
	const (
		prefixed = " --resource-pattern-type prefixed"
		deny     = " --operation Read --deny-principal User:eve --topic t" + prefixed
		revoked  = " --operation Read --allow-principal User:bob --topic t"
	)
	from.CreateTopic("t", 1)
	from.Succeeds("acls --add --operation Read --allow-principal User:eve --allow-principal User:ann --topic t" + prefixed)
	from.Succeeds("acls --add" + deny)
	from.Succeeds("acls --add" + revoked)
	createLink(to, "t", from, "--acls")

	from.Succeeds("topics --delete --topic t")
	from.Succeeds("acls --remove --force" + deny)
	from.Succeeds("acls --remove --force" + revoked)
	to.AwaitGone("acls --list", "User:bob")
	to.Succeeds("acls --list --topic t", "User:eve", "DENY")
	to.Await("mirror status", "DENY User:eve from * to READ TOPIC:LITERAL:t: the source has deleted",
		"ALLOW User:ann from * to READ TOPIC:PREFIXED:t: it opens the copy")

	to.Succeeds("topics --delete --topic t")
	to.AwaitGone("acls --list", "DENY")
}

// loginSource returns a source with the topic t, and the options with which a link logs in to it.
func loginSource(t *testing.T, more ...string) (from fixture.User, login string) {
	addr := "127.0.0.1:" + real.FreePort(t)
	from, _ = single(t, append(more, "listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+addr, "sasl.enabled.mechanisms=PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config="+plainModule+`user_link="secret";`)...)
	from.CreateTopic("t", 1)
	writeBatches(from, "t", "a")
	return from, " --source " + addr + " --source-config " + fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT",
		"sasl.mechanism=PLAIN", "sasl.jaas.config="+plainModule+`username="link" password="secret";`)
}

// withLinkInClear returns upgraded brokers without a password.encoder.secret. 0.13.0 has stored the login of their link t.
func withLinkInClear(t *testing.T, brokers int, from fixture.User, login string) (fixture.User, *fixture.Cluster) {
	c := fixture.StartOn(t, fixture.Standalone, brokers, fixture.OfRelease(real.Release0_13),
		fixture.With("offsets.topic.num.partitions=2", "offsets.topic.replication.factor=1", real.PatientPeers))
	to := connect(t, c.Bootstrap)
	to.AwaitLiveBrokers(brokers)
	createLink(to, "t", from)
	to.Succeeds("mirror update --name t" + login)
	awaitValues(to, "t", "a")

	for _, n := range c.Nodes {
		n.Stop()
		n.RestartAs(t, real.Binary(t))
	}
	to.Await("mirror status", "in clear text")
	return to, c
}

func TestAnUpdateStoresNoCredentialsInClear(t *testing.T) {
	t.Parallel()
	from, login := loginSource(t)
	to := connect(t, fixture.Single(t, "offsets.topic.num.partitions=2").Bootstrap)
	createLink(to, "t", from)

	for _, line := range []string{"update --name t", "update --name t --dry-run", "create --name other --topics u --dry-run"} {
		to.Fails("mirror "+line+login, "in clear text", "password.encoder.secret")
	}
	fixture.Lacks(t, to.Output("mirror status"), "in clear text")
}

// Rejecting it would protect nothing, and leave the standby behind until all its brokers have restarted.
func TestLinkWithCredentialsInClearFollowsAgain(t *testing.T) {
	t.Parallel()
	from, login := loginSource(t)
	to, _ := withLinkInClear(t, 1, from, login)

	awaitSuccess(to, "mirror update --name t"+login)
	to.Succeeds("mirror failover --name t --yes")
	to.Fails("mirror follow --name other --topics t"+login, "in clear text")

	to.Succeeds("mirror follow --name t")
	writeBatches(from, "t", "b")
	awaitValues(to, "t", "a b")
}

func TestCredentialsInClearAreEncryptedOnceAllBrokersHaveTheSecret(t *testing.T) {
	t.Parallel()
	from, login := loginSource(t)
	to, c := withLinkInClear(t, 2, from, login)
	restartWith := func(n *fixture.Node, secret string) {
		n.Stop()
		n.Properties = append(n.Properties, "password.encoder.secret="+secret)
		n.Restart(t)
		to.Via(n).AwaitLiveBrokers(2)
	}

	restartWith(c.Node(1), "0123456789abcdef")
	restartWith(c.Node(2), "a-mistyped-secret")
	real.Until(t, time.Minute, "the controller finds that the secrets differ", func() bool {
		return strings.Contains(c.Node(1).Output()+c.Node(2).Output(), "cannot decrypt")
	})
	to.Await("mirror status", "in clear text")

	restartWith(c.Node(2), "0123456789abcdef")
	to.Eventually(func() error {
		if output, status := to.Try("mirror status"); status != 0 || strings.Contains(output, "in clear text") {
			return fmt.Errorf("mirror status = %d:\n%s", status, output)
		}
		return nil
	})
	writeBatches(from, "t", "b")
	awaitValues(to, "t", "a b")
}
