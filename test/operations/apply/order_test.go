//go:build interop

package apply

import (
	"testing"

	"barnabas/test/support/fixture"
)

func TestATopicIsExemptBeforeTheDefaultRetentionFalls(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 2, fixture.With("log.retention.check.interval.ms=20", "log.initial.task.delay.ms=0"))
	c.Run("apply --wait 60 " + file(t, "topics: [{name: audit, replicationFactor: 1}, {name: clicks, replicationFactor: 2}]"))
	c.Produce("audit", "key=value")
	c.Produce("clicks", "key=value")
	steps := c.Run("apply --allow-record-loss " + file(t, `
cluster: {config: {log.retention.ms: 1}}
topics: [{name: audit, replicationFactor: 2, config: {retention.ms: -1}}]`))
	fixture.Contains(t, steps, "configure topic audit: retention.ms=-1 configure cluster")
	c.Await("get-offsets --topic clicks --time earliest", "clicks:0:1")
	c.Await("get-offsets --topic audit --time earliest", "audit:0:0")
}

// The first ACL of a topic takes away the other rights on it, which the new password must never have.
func TestNoPasswordWorksWhileAnOpenClusterChangesItsRights(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(withACLs...), fixture.With("allow.everyone.if.no.acl.found=true"))
	c.Run("apply " + file(t, `
users: [{name: a, password: old}]
acls: [{principal: "User:b", resource: {type: topic, name: closed}, operations: read}]`))
	steps := c.Run("apply --reset-passwords " + file(t, `
users: [{name: a, password: new, acls: [{resource: {type: topic, name: "*"}, operations: read}]}]`))
	fixture.Contains(t, steps, "remove credential of user a: SCRAM-SHA-512 add ACL: allow User:a read on topic * create credential")
}
