//go:build interop

package compat

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Each binary delivers the records that waited under the one before, and none that was acknowledged.
func TestReleasedShareGroupsKeepTheirState(t *testing.T) {
	eachSince(t, real.Release0_3, func(t *testing.T, r release) {
		b := real.BarnabasFrom(t, r.binary, 1, small...)
		const group = "configs {broker} --entity-type groups --entity-name workers "
		run(t, r.binary, b, "topics {broker} --create --topic jobs")
		run(t, r.binary, b, group+"--alter --add-config share.auto.offset.reset=earliest")
		configured := func() bool { // its synonyms are not stored, and later releases list more
			return strings.Contains(run(t, r.binary, b, group+"--describe"), "  share.auto.offset.reset=earliest ")
		}
		real.Until(t, time.Minute, "the group's config", configured)
		for round, binary := range append([]string{r.binary}, r.restarts(t)...) {
			client, want := connect(t, b.Addr, kgo.DefaultProduceTopic("jobs")), ""
			for i := range 3 {
				job := fmt.Sprintf("job %d.%d", round, i)
				must(t, client.ProduceSync(deadline(t), kgo.StringRecord(job)).FirstErr())
				want += job + "\n"
			}
			client.Close()
			b.Stop()
			b.RestartAs(t, binary)
			if !configured() {
				t.Errorf("round %d: the group has lost its config", round)
			}
			const work = "console-share-consumer {broker} --topic jobs --group workers --max-messages 3"
			if got := run(t, r.binary, b, work); got != want {
				t.Fatalf("round %d: delivered:\n%s\nwant:\n%s", round, got, want)
			}
		}
	})
}
