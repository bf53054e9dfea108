//go:build interop

package mirror

import (
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

const promoteBriefly = "mirror promote --quiet-period 1ms --timeout 300ms --name t"

func TestPromoteWaitsForEqualOffsets(t *testing.T) {
	t.Parallel()
	from, _ := single(t)
	to, _ := single(t)
	for _, topic := range []string{"t", "t-first"} {
		from.CreateTopic(topic, 1)
		writeBatches(from, topic, "a b c d")
	}
	commit(from, "tried", "t", 1)
	createLink(to, "t", from)
	to.AwaitCommitted("tried", "t", 1)
	commit(to, "tried", "t", 4)
	member := to.Client(kgo.ConsumerGroup("live"), kgo.ConsumeTopics("t-first"), kgo.DisableAutoCommit())
	fixture.Check(t, member.PollFetches(to.Context()).Err())
	commit(from, "live", "t", 3)
	commit(from, "tried", "t", 2)
	promoteLink(to, "t", "--topics t-first") // only the selected topics count

	to.Await(promoteBriefly+" --keep-offsets", "changed nothing", "live has no offset in t-0", "stop its members")
	to.Await(promoteBriefly, "stop its members", "group tried has offset 4") // all obstacles at once
	member.Close()
	const higher = "group tried has offset 4 in t-0 here, and 2 at the source"
	to.Await(promoteBriefly, "changed nothing", higher, "--delete-offsets", "--keep-offsets")
	to.Await("mirror status", higher)
	to.Succeeds("consumer-groups --delete-offsets --group tried --topic t")
	promoteLink(to, "t")
	to.AwaitCommitted("tried", "t", 2)
	to.AwaitCommitted("live", "t", 3)
}

func TestPromoteWaitsForSkippedTopics(t *testing.T) {
	t.Parallel()
	from, _ := single(t)
	to, _ := single(t)
	for _, topic := range []string{"t", "t-empty", "t-own"} {
		from.CreateTopic(topic, 1)
		writeBatches(from, topic, "a")
	}
	to.CreateTopic("t-empty", 1)
	to.CreateTopic("t-own", 1)
	createLink(to, "t", from)
	to.Await(promoteBriefly, "changed nothing", "not copied (t-empty; t-own)")
	promoteLink(to, "t", "--topics t")
	to.Succeeds("topics --delete --topic t-empty")
	to.Succeeds("mirror update --name t --topics t|t-empty")
	promoteLink(to, "t")
	awaitValues(to, "t-empty", "a")
}
