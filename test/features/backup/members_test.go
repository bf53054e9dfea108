//go:build interop && release

package backup

import (
	"os"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestRestoreDoesNotSucceedWhileAGroupHasMembers(t *testing.T) {
	old, b, root := single(t)
	old.Run("topics create --topic t")
	old.Produce("t", "a=1", "b=2")
	old.Commit("app", "t", 0, 1)
	takeSnapshot(old.User)
	b.Kill()
	restore := "restore --from " + fixture.PropertiesFile(t, secret, "backup.storage.root="+root)

	c := fixture.Start(t, 1)
	c.Admin().FindGroupCoordinators(c.Context(), "app") // creates the only topic that an empty cluster may have
	join := func() *kgo.Client {
		member := c.Client(kgo.ConsumerGroup("app"), kgo.ConsumeTopics("__consumer_offsets"), kgo.DisableAutoCommit())
		c.Await("consumer-groups describe --group app --state", "Stable")
		return member
	}
	early := join()
	c.Fails(restore, "nothing was restored", "repeat the command: app")
	early.Close()
	c.AwaitGone("consumer-groups describe --group app --state", "Stable")

	// A corrupt object keeps the restore waiting until the group has a member again.
	object := chunks(root)[0]
	intact, err := os.ReadFile(object)
	fixture.Check(t, err)
	flipByte(t, object)
	p := real.Start(t, "restore", c.Command(restore))
	p.UntilRunning(time.Minute, "the problem", func() bool { return strings.Contains(p.Output(), "is corrupt") })
	p.Kill()
	join()
	fixture.Check(t, os.WriteFile(object, intact, 0o600))
	fixture.Lacks(t, c.Fails(restore, "may skip or repeat work", "new cluster: app"), "It is a consistent cut")
}
