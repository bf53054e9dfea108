//go:build interop

package registry

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func restart(c *fixture.Cluster, a api) {
	c.Roll("")
	a.client.CloseIdleConnections()
}

func TestLostTopicIsReportedAndRestoredAndNoIDIsReused(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.WithRegistry(), backedUp(t.TempDir()))
	a := registryOf(t, c)
	a.run(`
		POST /subjects/orders-value/versions {"schema":<cents>} => {"id":1}
		POST /subjects/:.eu:a/versions {"schema":<a>} => {"id":1}
		POST /subjects/users-value/versions {"schema":<age>} => {"id":2}
		PUT /config/users-value {"compatibility":"FULL"} => {}`)
	c.Run("topics --create --topic logs")
	c.Run("backup now")
	topics, err := c.Admin().ListTopics(t.Context(), "_schemas")
	must(t, err)
	lostID := wire.UUID(topics["_schemas"].ID).String()
	deleteUnguarded(t, c.Admin())
	restart(c, a)
	c.Await("status --output json", "schemas-lost")

	a.run(`POST /subjects/orders-value/versions {"schema":<cents more?>} => {"id":3}`)
	c.Run("backup now")
	fixture.Contains(t, c.Output("status --output json"), "schemas-lost")
	fixture.Contains(t, c.Run("restore --topic logs --as logs-2"), "restore --topic _schemas --topic-id="+lostID)
	fixture.Contains(t, c.Run("restore --topic _schemas"), "Restored subjects: orders-value, users-value, :.eu:a.")
	a.run(`
		GET /schemas/ids/1 => {"schema":<cents>}
		GET /subjects/orders-value/versions/latest => {"id":3}
		GET /subjects/users-value/versions/1 => {"id":2}
		GET /config/users-value => {"compatibilityLevel":"FULL"}`)
	c.AwaitGone("status --output json", "schemas-lost")

	// The log is lost, but the topic is not.
	c.Node(1).Stop()
	must(t, os.RemoveAll(filepath.Join(c.Node(1).Dir, "_schemas-0")))
	c.Start(c.Node(1))
	a.client.CloseIdleConnections()
	c.Await("status --output json", "schemas-lost")
	fixture.Contains(t, c.Run("schemas accept-loss"), "ids above 3")
	c.AwaitGone("status --output json", "schemas-lost")
	a.run(`POST /subjects/new/versions {"schema":<new>} => {"id":4}`)
}

func TestUpgradeGuardsTheTopicAndARestoreEndsItsLoss(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.WithRegistry(), backedUp(t.TempDir()), fixture.OfRelease(real.EarlierRelease(real.Release0_4)))
	a := registryOf(t, c)
	a.run(`POST /subjects/s/versions {"schema":<a>} => {"id":1}`)
	restart(c, a)
	admin := c.Admin()
	real.Until(t, patience, "the guard, without any request to the registry", func() bool {
		grown, err := admin.ValidateUpdatePartitions(t.Context(), 2, "_schemas")
		return err == nil && strings.Contains(grown["_schemas"].ErrMessage, guardSetting)
	})
	c.Run("backup now")
	deleteUnguarded(t, admin)
	c.Await("status --output json", "schemas-lost")
	c.Run("restore --topic _schemas")
	a.eventually(`GET /schemas/ids/1 => {"schema":<a>}`)
	a.eventually(`POST /subjects/t/versions {"schema":<b>} => {"id":100002}`)
	c.AwaitGone("status --output json", "schemas-lost")
}

func TestDrillOnAStandbyLosesNothingAndReusesNoID(t *testing.T) {
	t.Parallel()
	source, primary := start(t)
	destination, standby := start(t)
	user := fixture.UserOf(t, destination.Addrs()[0])
	primary.run(`POST /subjects/a/versions {"schema":<a>} => {"id":1}`)
	user.Run("mirror create --name primary --topics .* --source " + source.Addrs()[0])
	standby.eventually(`GET /schemas/ids/1 => {"schema":<a>}`)
	user.Run("mirror failover --name primary")
	standby.eventually(`POST /subjects/drill/versions {"schema":<drill>} => {"id":100002}`)

	user.Run("mirror follow --name primary --truncate")
	primary.run(`POST /subjects/b/versions {"schema":<b>} => {"id":2}`)
	standby.eventually(`GET /subjects => ["a","b"]`)
	destination.Restart(0)
	standby.client.CloseIdleConnections()
	standby.eventually(`GET /subjects => ["a","b"]`)
	user.Run("mirror failover --name primary")
	standby.eventually(`POST /subjects/c/versions {"schema":<c>} => {"id":200003}`)
	fixture.Lacks(t, user.Output("status --output json"), "schemas-lost")
}
