//go:build interop

package backup

import (
	"strings"
	"testing"
)

func TestARestoreSaysWhoCouldNotReadTheOriginal(t *testing.T) {
	c, _, _ := single(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
	const deny = " --operation Read --deny-principal User:eve --topic "
	c.CreateTopic("app.payroll", 1)
	c.Produce("app.payroll", "a=1")
	c.Run("acls add --operation Read --allow-principal User:eve --topic app. --resource-pattern-type prefixed")
	c.Run("acls add" + deny + "app.payroll")
	takeSnapshot(c.User)

	const lost = "Deny User:eve from * to Read Topic:LITERAL:app.payroll"
	const restore = "restore --topic app.payroll"
	c.Succeeds(restore+" --as app.payroll-restored --dry-run", "app.payroll-restored lacks a Deny", lost)
	c.Succeeds(restore+" --as app.payroll-restored", "app.payroll-restored lacks a Deny", lost)

	c.Run("acls add" + deny + "app.closed")
	if out := c.Succeeds(restore + " --as app.closed"); strings.Contains(out, "Deny") {
		t.Errorf("a warning for a name that is as private as the original:\n%s", out)
	}

	// No snapshot has this Deny yet. The printed command gives it to the new name.
	c.Run("acls add --operation Read --deny-principal User:mallory --topic app.payroll")
	c.Succeeds(restore+" --as app.late --dry-run", "Deny User:mallory from * to Read Topic:LITERAL:app.payroll",
		"barnabas acls add --deny-principal User:mallory --deny-host '*' --operation Read --topic app.late")

	// The newest snapshot has neither the topic nor its Deny.
	c.Run("topics delete --topic app.payroll")
	takeSnapshot(c.User)
	c.Run("acls remove --force" + deny + "app.payroll")
	c.Run("acls add --operation Read --allow-principal User:bob --topic app.payroll")
	takeSnapshot(c.User)
	c.Await(restore, lost, "has an Allow that did not cover app.payroll", "Allow User:bob")
}
