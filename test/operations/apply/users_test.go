//go:build interop

package apply

import (
	"strings"
	"testing"

	"barnabas/test/support/fixture"
)

func TestAnUnchangedFileCausesNoFailedLogin(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1)
	apply := "apply " + file(t, "users: [{name: billing, password: secret}, {name: old, password: p, mechanisms: [SCRAM-SHA-256]}]")
	c.Run(apply)
	c.Await(apply+" --dry-run", noChanges)
	before := c.Node(1).Output()
	c.Succeeds(apply, noChanges, "the password of user old was not checked")
	c.Node(1).Stop()
	log := c.Node(1).Output()
	fixture.Lacks(t, log, "sasl.enabled.mechanisms")
	fixture.Lacks(t, strings.TrimPrefix(log, before), "authentication failed")
}

func TestPasswordsOfAnotherOfferedMechanismAreChecked(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1, fixture.With("sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512"))
	c.Run("apply " + file(t, "users: [{name: old, password: first, mechanisms: [SCRAM-SHA-256]}]"))
	c.Await("apply --dry-run "+file(t, "users: [{name: old, password: second, mechanisms: [SCRAM-SHA-256]}]"), "change password of user old")
}

func TestCommandsNameTheAccessThatAFileKeeps(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1)
	c.Run("users create billing")
	c.Run("users create former --consume orders")
	c.Run("acls add --allow-principal User:CN=job --operation Read --topic orders")
	c.Await("apply --prune "+file(t, "users: [{name: billing}]"), noChanges, "do not declare: former;", "do not name: CN=job;")
	c.Succeeds("apply --prune "+file(t, ""), "do not declare: billing, former;")
	fixture.Lacks(t, c.Output("apply "+file(t, "")), "former")

	c.Succeeds("users set-password billing --revoke --dry-run", "change the declared secret first")
	c.Succeeds("users set-password billing --revoke", "change the declared secret first")
	c.Succeeds("users delete billing", "creates the user again")
}
