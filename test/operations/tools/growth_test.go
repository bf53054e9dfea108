//go:build interop

package tools

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

//tier:release needs release 0.12.0
func TestTheRemedyForAddedPartitionsYieldsTheRecordsThatAGroupSkipped(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.OfRelease(real.Release0_12))
	c.CreateTopic("orders", 1)
	c.CreateTopic("other", 1)
	c.Commit("unrelated", "other", 0, 0)
	protocols := map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer(), kgo.Balancers(kgo.RangeBalancer())}}
	for group := range protocols {
		c.Commit(group, "orders", 0, 0)
	}

	c.Roll("") // the commits so far do not say how many partitions their group knows
	c.Commit("recent", "orders", 0, 0)

	const warning = "Groups with offsets in topic orders, but none in its new partitions: classic, consumer. A group with auto.offset.reset=latest may skip"
	file := filepath.Join(t.TempDir(), "orders.yaml")
	fixture.Check(t, os.WriteFile(file, []byte("topics:\n  - name: orders\n    partitions: 3\n"), 0o600))
	c.Succeeds("apply --allow-more-partitions --dry-run "+file, warning, "--topic orders:1,2 ")
	fixture.Lacks(t, c.Run("apply --allow-more-partitions --dry-run -o json "+file), "classic")
	c.Succeeds("topics alter orders -p 2 --dry-run", warning)
	said := c.Succeeds("topics alter orders -p 2", warning)
	fixture.Lacks(t, said, "unrelated", "recent", "could be listed")

	var records []string
	for i := range 100 {
		records = append(records, fmt.Sprint("k=", i))
	}
	c.Await("get-offsets --topic orders", "orders:1:0")
	c.Send(c.Client(), "orders", 1, records...)

	for group, options := range protocols {
		// This is where a member with auto.offset.reset=latest ends up that notices the partition late.
		c.Commit(group, "orders", 1, 100)
		remedy := regexp.MustCompile(`barnabas (groups reset-offsets --group ` + group + ` .*) --bootstrap-server`).FindStringSubmatch(said)
		if remedy == nil {
			t.Fatalf("no remedy for group %s in:\n%s", group, said)
		}
		c.Succeeds(remedy[1])

		member := c.Client(append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))...)
		ctx := c.Context()
		for read := 0; read < len(records); {
			fetches := member.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				t.Fatalf("group %s has read %d records, want %d: %v", group, read, len(records), err)
			}
			read += fetches.NumRecords()
		}
	}
}
