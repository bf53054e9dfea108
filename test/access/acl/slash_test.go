//go:build interop

package acl

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// enforcing gives a cluster an authorizer, and makes the test's own user a super user.
var enforcing = []string{"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"}

// addSlashACLs creates ACLs that acls list prints as slashNames.
func addSlashACLs(u fixture.User) {
	u.Run("acls add --deny-principal User:a --deny-principal User:b --operation All --group dc-1/pending --transactional-id /tx/")
	u.Run("acls add --allow-principal User:a --allow-principal User:b --operation Read --group dc-1/ --resource-pattern-type prefixed")
	u.Run("acls add --allow-principal User:a --operation Write --topic shop/money.proto")
}

var slashNames = []string{"name=dc-1/pending,", "name=/tx/,", "name=dc-1/,", "name=shop/money.proto,"}

func writeFile(t *testing.T, path, text string) string {
	fixture.Check(t, os.MkdirAll(filepath.Dir(path), 0o700))
	fixture.Check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestTwoOfThreeNodesGrantNamesWithASlash(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 3)
	dir := t.TempDir()
	writeFile(t, dir+"/shop/money.proto", `syntax = "proto3"; package shop; message Money { int64 cents = 1; }`)
	order := writeFile(t, dir+"/shop/order.proto", `syntax = "proto3"; import "shop/money.proto"; message Order { shop.Money price = 1; }`)
	register := "schemas register --subject orders-value --import-path " + dir + " --file " + order
	c.Run("users create app --produce orders --password-file " + writeFile(t, dir+"/password", password))
	c.CreateTopic("orders", 1)
	c.Node(3).Stop()
	admin, app := c.Via(c.Node(1), c.Node(2)), c.Login("app", password).Via(c.Node(1), c.Node(2))
	admin.AwaitLiveBrokers(2)

	app.Await(register, "status 403", "on the topic shop/money.proto")
	admin.Succeeds("users grant app --produce shop/*", "Topic shop/*")
	app.Await(register, "has id")
	app.Fails("topics create shopping", "not authorized")

	admin.Run("users grant app --group dc-1/* --transactional-id dc-1/writer")
	admin.Run("acls add --deny-principal User:app --operation All --group dc-1/pending")
	for _, n := range c.Nodes[:2] {
		conn := app.Via(n).Client().SeedBrokers()[0]
		for _, want := range []struct {
			keyType int8
			key     string
			denied  bool
		}{
			{0, "dc-1/pending", true}, {0, "dc-1/done", false}, {0, "dc-1⫽done", true}, {0, "dc-1", true},
			{1, "dc-1/writer", false}, {1, "dc-1/other", true},
		} {
			real.Until(t, deadline, "the decision on "+want.key, func() bool { return isDenied(t, conn, want.keyType, want.key) == want.denied })
		}
	}

	c.Start(c.Node(3))
	c.Via(c.Node(3)).Await("acls list", "name=shop/,", "name=dc-1/,", "name=dc-1/pending,", "name=dc-1/writer,")
}

// isDenied reports whether a broker denies the lookup of a group's or a transactional id's coordinator.
func isDenied(t *testing.T, broker *kgo.Broker, keyType int8, key string) bool {
	response, err := broker.RetriableRequest(t.Context(), &kmsg.FindCoordinatorRequest{CoordinatorType: keyType, CoordinatorKeys: []string{key}})
	fixture.Check(t, err)
	return hasError(response, wire.GroupAuthorizationFailed) || hasError(response, wire.TransactionalIDAuthorizationFailed)
}

// backUpSlashACLs returns a cluster with those ACLs, and the command that restores its backup.
func backUpSlashACLs(t *testing.T) (source *fixture.Cluster, restore string) {
	store := []string{"backup.storage.root=" + t.TempDir(), "backup.encryption.secret=0123456789abcdef"}
	source = fixture.Single(t, slices.Concat(enforcing, store)...)
	source.CreateTopic("orders", 1)
	addSlashACLs(source.User)
	source.Run("backup now")
	return source, "restore --from " + fixture.PropertiesFile(t, store...)
}

func TestARestoreWarnsOfAGroupsDenyThatIsNotEnforced(t *testing.T) {
	t.Parallel()
	const warning = "not enforced until you set sasl.oauthbearer.groups.claim.name"
	source, restore := backUpSlashACLs(t)
	fixture.Lacks(t, fixture.Single(t, enforcing...).Run(restore), warning)

	source.Run("acls add --deny-principal Group:interns --operation Read --topic salaries")
	source.Run("backup now")
	fixture.Single(t, enforcing...).Succeeds(restore, warning)
}

func TestBackupsAndLinksCarryNamesWithASlash(t *testing.T) {
	t.Parallel()
	source, restore := backUpSlashACLs(t)
	restored := fixture.Single(t, enforcing...)
	restored.Run(restore)
	restored.Succeeds("acls list", slashNames...)

	source.CreateTopic("_schemas", 1, "cleanup.policy=compact")
	standby := fixture.Single(t, enforcing...)
	standby.Run("mirror create --name primary --acls --topics orders|_schemas --source " + source.Bootstrap)
	standby.Await("acls list", slashNames...)
	source.Run("acls remove --force --group dc-1/pending --topic shop/money.proto")
	standby.AwaitGone("acls list", "dc-1/pending")
	standby.AwaitGone("acls list", "shop/money.proto")
}

//tier:release it starts Kafka, and the authorizer's own tests cover the check for support
func TestKafkaRunsBesideNamesWithASlash(t *testing.T) {
	_, restore := backUpSlashACLs(t)
	c := fixture.StartOn(t, fixture.Standalone, 1, fixture.With(enforcing...))
	c.BootstrapFrom(c.Node(1))
	addSlashACLs(c.User)
	c.Run("acls add --allow-principal User:a --operation Read --topic before")

	// The command would pick any broker, so the other one's ACLs are read on a connection to it.
	other := c.AddKafka(2, "3.9.1", fixture.With(enforcing...))
	conn := raw.Dial(t, other.Addr)
	described := func() string { return toJSON(succeed(t, conn, request(t, kmsg.DescribeACLs, 3, `{`+anyACL+`}`))) }
	fixture.Contains(t, described(), `"before"`, `"dc-1⫽pending"`, `"dc-1⫽"`, "User:b")

	c.AwaitLiveBrokers(2)
	ours := raw.Dial(t, c.Node(1).Addr)
	create := request(t, kmsg.CreateACLs, 3, `{"Creations":[{`+guestACL+`,"ResourceName":"a/b"}]}`)
	fixture.Contains(t, toJSON(raw.Do[kmsg.Response](ours, create)), "Migrate brokers [2] first")
	c.Fails(restore, "Migrate brokers [2] first")
	if plans, _, _ := c.Session().Children(t.Context(), znode.Restores); len(plans) > 0 {
		t.Errorf("stored restores = %q, want none, since they reserve their topics' names", plans)
	}

	// These notifications reach it while it runs, and it must go on to the next.
	succeed(t, ours, request(t, kmsg.DeleteACLs, 3, `{"Filters":[{`+anyACL+`,"Principal":"User:b"}]}`))
	for _, pattern := range []string{"literal", "prefixed"} {
		c.Run("acls add --allow-principal User:a --operation Read --resource-pattern-type " + pattern + " --topic " + pattern)
	}
	real.Until(t, deadline, "the changes on the other broker", func() bool {
		text := described()
		return !strings.Contains(text, "User:b") && strings.Contains(text, `"literal"`) && strings.Contains(text, `"prefixed"`)
	})

	c.Run("acls add --deny-principal Group:temps --operation Read --topic pay")
	c.Await("status --output json", "broker 2 ignores the ACLs that deny something to a Group: principal, because it runs Kafka")

	other.Stop()
	c.AwaitLiveBrokers(1)
	succeed(t, ours, create)
	c.Run(restore)
}
