//go:build interop

package frozen

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAPreviewBesideAFrozenBrokerNamesTheGroupsOfTheOthers(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3, unnoticed, fixture.With("offsets.topic.num.partitions=3"))
	c.CreateTopic("clicks", 3)
	var records []*kgo.Record
	for i := range int32(30) {
		records = append(records, &kgo.Record{Topic: "clicks", Partition: i % 3, Value: []byte("click")})
	}
	c.SendRecords(c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner())), records...)

	// The names hash to the three partitions of the offsets topic.
	groups := []string{"a", "b", "c"}
	for _, group := range groups {
		for p := range int32(3) {
			c.Commit(group, "clicks", p, 0)
		}
	}
	coordinators := c.Admin().FindGroupCoordinators(t.Context(), groups...)
	fixture.Check(t, coordinators.Error())
	frozen := c.Node(int(coordinators["c"].NodeID))
	bootstrap := c.At(c.Node(int(coordinators["a"].NodeID)).Addr)
	frozen.Freeze()
	defer frozen.Thaw()

	commands := []string{"topics delete clicks", "configs set clicks retention.ms=1", "configs set clicks retention.bytes=1"}
	outputs := make([]string, len(commands))
	var running sync.WaitGroup
	for i, command := range commands {
		running.Go(func() { outputs[i], _ = bootstrap.Try(command + " --dry-run") })
	}
	running.Wait()

	// The frozen broker also leads one of the topic's three partitions.
	for _, output := range outputs {
		fixture.Contains(t, output, "Group a may lose 20 unread records", "Group b may lose 20 unread records")
		_, note, _ := strings.Cut(output, "Not all groups could be checked")
		fixture.Contains(t, note, fmt.Sprintf("broker %d at %s did not respond", frozen.ID, frozen.Addr))
	}
}
