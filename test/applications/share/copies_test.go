//go:build interop

package share

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kgo"
)

// drain accepts a group's records of the topic jobs until it has seen each of the values.
func drain(u fixture.User, group string, values map[string]bool) {
	u.T().Helper()
	client := u.Client(kgo.ShareGroup(group), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()

	missing := maps.Clone(values)
	for ctx := u.Context(); len(missing) > 0; {
		if ctx.Err() != nil {
			u.T().Fatalf("group %s did not get %d of %d jobs: %v", group, len(missing), len(values), slices.Sorted(maps.Keys(missing)))
		}
		for _, r := range client.PollFetches(ctx).Records() {
			delete(missing, string(r.Value))
			r.Ack(kgo.AckAccept)
		}
	}
	fixture.Check(u.T(), client.FlushAcks(u.Context()))
}

// Partitions are added while the group has no members. The group "partial" has an offset in only one
// partition, as a group has in a backup of release 0.7.0, or at a source that is Apache Kafka.
func TestCopiesOfAQueueDeliverTheJobsOfAddedPartitions(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	store := []string{"backup.storage.root=" + t.TempDir(), "backup.encryption.secret=0123456789abcdef"}
	source := fixture.Start(t, 1, fixture.With(store...), fixture.With(quickLocks...))
	source.CreateTopic("jobs", 1)
	source.Run("share-groups reset-offsets workers --topic jobs --to-earliest --execute")

	waiting := map[string]bool{}
	partitions := int32(1)
	for round := range 3 {
		if rng.IntN(2) == 0 {
			drain(source.User, "workers", waiting)
			clear(waiting)
		}
		partitions += 1 + rng.Int32N(2)
		source.Run(fmt.Sprint("topics alter jobs --partitions ", partitions))
		source.Eventually(func() error { _, _, err := source.Bounds("jobs", partitions-1); return err })
		producer := source.Client()
		for p := range partitions {
			job := fmt.Sprintf("job-%d-%d", round, p)
			source.Send(producer, "jobs", p, "key="+job)
			waiting[job] = true
		}
	}
	source.Run("share-groups reset-offsets partial --topic jobs:0 --to-earliest --execute")
	source.Await("share-groups describe workers --output json", fmt.Sprintf(`"totalLag":%d`, len(waiting)))
	queue{t: t, metrics: source.Node(1).HTTP}.awaitMetric(fmt.Sprintln(`barnabas_share_group_lag{group="workers",topic="jobs"}`, len(waiting)))

	source.Run("backup now")
	restored := fixture.Start(t, 1, fixture.With(quickLocks...))
	restored.Run("restore --from " + fixture.PropertiesFile(t, store...))

	standby := fixture.Start(t, 1, fixture.With(quickLocks...))
	standby.Run("mirror create --name source --topics jobs --source " + source.Bootstrap)
	standby.Await("share-groups list", "workers", "partial")
	standby.Run("mirror promote --name source")

	for _, c := range []*fixture.Cluster{restored, standby} {
		drain(c.User, "workers", waiting)
		drain(c.User, "partial", waiting)
	}
}

func TestNoCopyOfAQueueRepeatsFinishedJobsWithoutSayingSoFirst(t *testing.T) {
	t.Parallel()
	store := []string{"backup.storage.root=" + t.TempDir(), "backup.encryption.secret=0123456789abcdef"}
	source := fixture.Start(t, 1, fixture.With(store...), fixture.With(quickLocks...))
	source.CreateTopic("jobs", 1)
	produce(t, source.Bootstrap, "jobs", 0, 0, 10)
	configure(t, source.Bootstrap, "workers", longLock, noBackoff, "share.delivery.count.limit=2")
	m := newMember(t, coordinatorOf(t, source.Bootstrap, "workers"), "workers", "a", "jobs").join()
	expect(t, m.fetch(10), "0-9×1")
	expect(t, m.acknowledge(acks(0, 0, release), acks(1, 9, accept)), "ok")
	expect(t, m.fetch(10), "0-0×2")
	expect(t, m.acknowledgeAt(-1, false, acks(0, 0, release)), "ok")
	m.heartbeat(-1)
	const count, wayOut = "up to 9 finished jobs", "share-groups create"

	source.Run("backup now")
	restored := fixture.Start(t, 1, fixture.With(quickLocks...))
	restore := "restore --from " + fixture.PropertiesFile(t, store...)
	restored.Succeeds(restore+" --dry-run", count, wayOut)
	if said := restored.Succeeds(restore); strings.Count(said, count) != 2 {
		t.Errorf("restore said:\n%s\nwant %q before it begins, and in its report", said, count)
	}

	standby := fixture.Start(t, 1, fixture.With(quickLocks...))
	standby.Run("mirror create --name planned --topics jobs --source " + source.Bootstrap)
	standby.Await("mirror failover --name planned --dry-run", count, wayOut)
	standby.Fails("mirror promote --name planned", "changed nothing", count, wayOut)

	source.Run("share-groups create workers --topic jobs")
	fixture.Lacks(t, standby.Run("mirror promote --name planned"), "finished jobs of jobs again;")
	standby.Succeeds("share-groups describe workers --output json", `"startOffset":10`)
}
