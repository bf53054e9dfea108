//go:build interop

package backup

import (
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestARestoreSaysWhoCouldNotReadTheOriginal(t *testing.T) {
	c, _, root := single(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
	const deny = " --operation Read --deny-principal User:eve --topic "
	c.CreateTopic("app.payroll", 1)
	c.Produce("app.payroll", "a=1")
	c.Run("acls add --operation Read --allow-principal User:eve --topic app. --resource-pattern-type prefixed")
	c.Run("acls add" + deny + "app.payroll")
	takeSnapshot(c.User)

	const lost = "Deny User:eve from * to Read Topic:LITERAL:app.payroll"
	const restore = "restore --topic app.payroll"
	from := " --from " + fixture.PropertiesFile(t, secret, "backup.storage.root="+root)
	for _, option := range []string{"", " --dry-run", " --without-acls", from, from + " --dry-run"} {
		c.Fails(restore+" --as app.payroll-restored"+option, "app.payroll-restored lacks a Deny", lost, "--yes")
	}
	fixture.Lacks(t, c.Run("topics list"), "restored")
	c.Succeeds(restore+" --as app.payroll-restored --yes --dry-run", "app.payroll-restored lacks a Deny", lost)
	c.Succeeds(restore+" --as app.payroll-restored --yes", "app.payroll-restored lacks a Deny", lost)

	c.Run("acls add" + deny + "app.closed")
	c.Run(restore + " --as app.closed --dry-run" + from)
	if out := c.Succeeds(restore + " --as app.closed"); strings.Contains(out, "Deny") {
		t.Errorf("a warning for a name that is as private as the original:\n%s", out)
	}

	// No snapshot has this Deny yet. The printed command gives it to the new name.
	c.Run("acls add --operation Read --deny-principal User:mallory --topic app.payroll")
	c.Fails(restore+" --as app.late --dry-run", "Deny User:mallory from * to Read Topic:LITERAL:app.payroll",
		"barnabas acls add --deny-principal User:mallory --deny-host '*' --operation Read --topic app.late")

	// The newest snapshot has neither the topic nor its Deny.
	c.Run("topics delete --topic app.payroll")
	takeSnapshot(c.User)
	c.Run("acls remove --force" + deny + "app.payroll")
	c.Run("acls add --operation Read --allow-principal User:bob --topic app.payroll")
	takeSnapshot(c.User)
	c.Await(restore, lost, "has an Allow that did not cover app.payroll", "Allow User:bob")
}

func TestABackupWithACLsIsNotRestoredWithoutAnAuthorizer(t *testing.T) {
	old, _, root := single(t, authorizer, "super.users=User:ANONYMOUS")
	old.CreateTopic("payroll", 1)
	old.Produce("payroll", "a=1")
	old.Run("acls add --operation Read --allow-principal User:ann --topic payroll")
	old.Run("users create ann")
	takeSnapshot(old.User)

	c := fixture.Single(t, small()...)
	restore := "restore --from " + fixture.PropertiesFile(t, secret, "backup.storage.root="+root)
	for _, options := range []string{"", " --yes", " --dry-run", " --topic payroll --yes", " --topic payroll --dry-run"} {
		c.Fails(restore+options, "no authorizer", "--without-acls")
	}
	fixture.Lacks(t, c.Output("topics list")+c.Output("users list"), "payroll", "ann")

	c.Run(restore + " --without-acls --dry-run")
	c.Run(restore + " --without-acls")
	c.Run(restore + " --without-acls --topic payroll --as copy")
	fixture.Equal(t, c.Read("payroll", 0), "0:a=1")
	fixture.Equal(t, c.Read("copy", 0), "0:a=1")
}

func TestARestoreStoresNoLinksPasswordInClearText(t *testing.T) {
	const encoder, module = "password.encoder.secret=0123456789abcdef", "org.apache.kafka.common.security.plain.PlainLoginModule required "
	old, _, root := single(t, encoder)
	address := "127.0.0.1:" + real.FreePort(t)
	fixture.Single(t, "listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+address, "sasl.enabled.mechanisms=PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config="+module+`user_link="secret";`).Produce("t", "a=1")
	old.Run("mirror create --name in --topics t --source " + address + " --source-config " + fixture.PropertiesFile(t,
		"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.jaas.config="+module+`username="link" password="secret";`))
	old.Await("get-offsets --topic t", "t:0:1")
	takeSnapshot(old.User)

	restore := "restore --from " + fixture.PropertiesFile(t, secret, "backup.storage.root="+root)
	c := fixture.Single(t, small()...)
	c.Fails(restore+" --dry-run", "link in", "clear text", "password.encoder.secret")
	c.Fails(restore, "link in", "clear text", "password.encoder.secret")

	n := c.Node(1)
	n.Stop()
	n.Properties = append(n.Properties, encoder)
	c.Start(n)
	fixture.Lacks(t, c.Succeeds(restore+" --dry-run", "would restore t"), "password.encoder.secret")
	c.Succeeds(restore, "mirror resume")
}
