//go:build interop

package backup

import (
	"os"
	"path/filepath"
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The records of two transactions are uploaded, and their markers are lost with the only replica.
func TestTransactionsKeepTheirOutcomeWhenALogResumesAfterItsRemoteRecords(t *testing.T) {
	c, b, _ := single(t, "remote.log.storage.system.enable=true", "rsm.config.storage.root="+t.TempDir(),
		"remote.log.manager.task.interval.ms=100")
	transact := func(topic, value string) {
		k := c.Client(kgo.TransactionalID(topic))
		fixture.Check(t, k.BeginTransaction())
		c.Send(k, topic, 0, "a="+value)
		fixture.Check(t, k.EndTransaction(c.Context(), value == "committed"))
	}
	opposite := map[string]string{"aborted": "committed", "committed": "aborted"}
	for topic := range opposite {
		c.Run("topics create --config remote.storage.enable=true --config segment.bytes=100 --topic " + topic)
		transact(topic, topic)
		c.Await("get-offsets --time latest-tiered --topic "+topic, topic+":0:0")
	}
	b.Stop()
	for topic := range opposite {
		fixture.Check(t, os.RemoveAll(filepath.Join(b.Dir, topic+"-0")))
	}
	b.Restart(t)
	for topic, next := range opposite {
		transact(topic, next)
		want := c.Read(topic, 0)
		takeSnapshot(c.User)
		c.Run("restore --topic " + topic + " --as restored-" + topic)
		if equalAndNotEmpty(t, c.Read("restored-"+topic, 0), want); len(want) != 1 {
			t.Errorf("%s has the committed records %v", topic, want)
		}
	}
}
