//go:build interop

package streams

import (
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

//tier:release starts a JVM for each protocol, and the unit tests have the same purges and markers
func TestStreamsThatPurgeTheirRepartitionTopicRaiseNoForecast(t *testing.T) {
	for _, protocol := range []string{"classic", "streams"} {
		t.Run(protocol, func(t *testing.T) {
			// A stall takes 30 s, which a JVM that starts on a busy machine needs.
			c := fixture.Start(t, 1, fixture.With(quickGroups...), fixture.With("history.interval.ms=500"))
			app := newCounter(t, c.User, 1)
			instance := app.start("a", protocol, append(shortSession, "repartition.purge.interval.ms=100")...)
			for purges, last := 0, int64(0); purges < 10; {
				app.check()
				if start, _, err := c.Bounds("counter-by-word-repartition", 0); err == nil && start > last {
					purges, last = purges+1, start
				}
			}

			// Once this group is stalled, the application has had only markers ahead for as long.
			c.Commit("witness", "words", 0, 0)
			c.Client(kgo.ConsumerGroup("witness"), kgo.ConsumeTopics("words"), kgo.DisableAutoCommit())
			fixture.Lacks(t, c.Await("status", `group "witness" commits no progress`), `group "counter"`)

			// A stopped group's commit is judged at once. Another group's loss shows that the checks have run.
			instance.Stop()
			real.Until(t, patience, "the group to be empty", func() bool {
				listed, err := c.SharedAdmin().ListGroups(c.Context())
				return err == nil && listed["counter"].State == "Empty"
			})
			c.DeleteRecords("words", 0, 50)
			fixture.Lacks(t, c.Await("status", `group "witness" has lost`), `group "counter"`)
		})
	}
}
