//go:build interop

package registry

import (
	"testing"

	"barnabas/barnabastest"
	"barnabas/test/support/fixture"
)

func TestRestoredTopicBringsItsSchemas(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	origin := fixture.Start(t, 1, fixture.WithRegistry(), backedUp(root))
	registryOf(t, origin).run(`
		POST /subjects/money/versions {"schema":<cents>} => {"id":1}
		POST /subjects/orders-value/versions {"schema":«["R"]»,"references":[{"name":"R","subject":"money","version":1}]} => {"id":2}
		POST /subjects/com.acme.Refund/versions {"schema":<refund>} => {"id":3}`)
	origin.Run("topics --create --topic orders")
	origin.Produce("orders", "k=v")
	origin.Run("backup now")
	origin.Node(1).Stop()
	restore := "restore --topic orders --from " +
		fixture.PropertiesFile(t, "backup.storage.root="+root, "backup.encryption.secret=a secret of the tests")

	t.Run("into an empty cluster", func(t *testing.T) {
		c, a := start(t)
		user := fixture.UserOf(t, c.Addrs()[0])
		fixture.Contains(t, user.Run(restore), "Restored subjects: money, orders-value.", "Subjects left behind: com.acme.Refund.")
		a.run(`
			GET /subjects => ["money","orders-value"]
			GET /schemas/ids/2 => {"references":[{"subject":"money","version":1}]}
			GET /schemas/ids/1 => {"schema":<cents>}
			POST /subjects/users-value/versions {"schema":<age>} => {"id":4}`)
		user.Run(restore + " --as before")
		a.run(`GET /subjects/before-value/versions/1 => {"id":2}`)
	})

	t.Run("where an id of another subject conflicts", func(t *testing.T) {
		c, a := start(t)
		user := fixture.UserOf(t, c.Addrs()[0])
		a.run(`
			PUT /mode/users-value {"mode":"IMPORT"} => {}
			POST /subjects/users-value/versions {"schema":<age>,"id":3} => {"id":3}`)
		user.Fails(restore, "id 3 is version 1 of subject com.acme.Refund in the backup", "safe to add --ignore-schema-conflicts")
		fixture.Lacks(t, user.Run("topics --list"), "orders")
		a.run(`GET /subjects => ["users-value"]`)
		fixture.Contains(t, user.Run(restore+" --ignore-schema-conflicts"), "decoded with the wrong schema: id 3")
		a.run(`
			GET /schemas/ids/3 => {"schema":<age>}
			GET /subjects/orders-value/versions/1 => {"id":2}`)
	})

	t.Run("after handing back", func(t *testing.T) {
		c, a := start(t)
		a.run(`PUT /config {"compatibility":"NONE"} => {}`)
		produce(t, kafka(t, c.Addrs()), `{"keytype":"CONFIG","subject":null,"magic":0} => {"compatibilityLevel":"FULL"}`)
		fixture.Contains(t, fixture.UserOf(t, c.Addrs()[0]).Run(restore), "schemas were not restored", "Another registry owns")
		a.run(`GET /subjects => []`)
	})

	t.Run("beside another registry that has only started", func(t *testing.T) {
		c := barnabastest.Start(t, compactedTopic...)
		user := fixture.UserOf(t, c.Addrs()[0])
		client := kafka(t, c.Addrs())
		produce(t, client, `{"keytype":"NOOP","magic":0} => null`)
		fixture.Contains(t, user.Run(restore), "schemas were not restored", "Another registry owns")
		if records := written(t, c.Addrs(), 0); len(records) != 1 {
			t.Errorf("the other registry's topic has %q", records)
		}
	})
}

//tier:release runs a cluster for a rarer case of a command
func TestRestoreSaysThatAnotherClustersBackupHasNoSchemas(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	origin := fixture.Start(t, 1, backedUp(root))
	origin.Run("topics --create --topic orders")
	origin.Run("backup now")
	origin.Node(1).Stop()
	c, a := start(t)
	a.run(`POST /subjects/users-value/versions {"schema":<age>} => {"id":1}`)
	from := fixture.PropertiesFile(t, "backup.storage.root="+root, "backup.encryption.secret=a secret of the tests")
	printed := fixture.UserOf(t, c.Addrs()[0]).Run("restore --topic orders --from " + from)
	fixture.Contains(t, printed, "the backup has no schemas", "schemas copy")
}
