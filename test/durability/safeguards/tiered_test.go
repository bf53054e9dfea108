//go:build interop

package safeguards

import (
	"os"
	"path/filepath"
	"testing"

	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestABrokerWithATieredLogExitsAndLeavesItUnchanged(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	c.CreateTopicOn("cold", []int32{2})
	c.SendRecords(c.Client(kgo.DefaultProduceTopic("cold")), kgo.StringRecord("a"))
	b := c.Node(2)
	b.Kill()
	files := func() (all string) {
		paths, err := filepath.Glob(filepath.Join(b.Dir, "cold-0", "*"))
		fixture.Check(t, err)
		for _, path := range paths {
			data, err := os.ReadFile(path)
			fixture.Check(t, err)
			all += path + string(data)
		}
		return all
	}
	before := files()

	_, err := c.Session().Set(c.Context(), "/config/topics/cold", []byte(`{"version":1,"config":{"remote.storage.enable":"true"}}`), zookeeper.AnyVersion)
	fixture.Check(t, err)

	b.Launch(t)
	untilLogged(t, b, "tiered storage is not supported", "remote.storage.enable=true: cold")
	if files() != before {
		t.Error("the log's files changed")
	}
}
