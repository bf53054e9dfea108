//go:build interop

package tools

import (
	"testing"

	"barnabas/test/support/fixture"
)

func TestLongListsShowWhatTheUserMaySee(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true")
	c.CreateTopic("orders", 2, "retention.ms=2592000000")
	c.CreateTopic("secret", 1)
	c.Send(c.Client(), "orders", 0, "a=1", "b=2", "c=3")
	c.Commit("billing", "orders", 0, 1)
	c.Commit("audit", "orders", 0, 0)
	c.Run("share-groups reset-offsets workers --topic orders --to-earliest --execute")

	list := c.Succeeds("topics list -l", "TOPIC PARTITIONS REPLICAS RETENTION SIZE", "orders 2 1 30d", "secret 1 1 7d 0B", "1 compact")
	fixture.Lacks(t, list, " -", "30d 0B")
	c.Succeeds("topics list -l --topic secret -o json", `"retentionMs":604800000`, `"sizeBytes":0`)
	c.Await("groups list -l", "GROUP TYPE PROTOCOL STATE LAG", "audit Classic - Empty 3", "billing Classic - Empty 2", "workers Share share Empty 3")

	c.Run("acls add --allow-principal User:ANONYMOUS --operation Describe --topic secret")
	c.Run("acls add --allow-principal User:other --operation Describe --group audit")
	c.Await("topics list -l", "orders 2 1 30d", "secret 1 1 - 0B")
	c.Await("groups list -l", "audit Classic - Empty -", "billing Classic - Empty 2")

	growth := c.Succeeds("topics alter orders -p 3 --dry-run", "could be listed", "--group GROUP --topic orders:2 ")
	fixture.Lacks(t, growth, "billing") // it reads an added partition from its start
}
