//go:build interop && release

package tier

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// One chunk of each partition is nearly twice what the default cache holds.
func TestOneConsumerOfManyColdPartitionsDownloadsTheirBytesOnce(t *testing.T) {
	const partitions, records, size = 120, 32, 250_000 // records for each partition
	b := start(t, 1, "rsm.config.storage.root="+t.TempDir())
	u := fixture.UserOf(t, b.Addr)
	u.Run(fmt.Sprint("topics create --topic cold --config remote.storage.enable=true --config local.retention.bytes=1 ",
		"--config segment.bytes=", records*size+size/2, " --partitions ", partitions))
	producer, admin := u.Client(kgo.ProducerBatchMaxBytes(size+size/2)), u.Admin()
	for p := range int32(partitions) {
		for range records + 1 { // the last one closes the segment
			u.Send(producer, "cold", p, "="+strings.Repeat("x", size))
		}
	}
	real.Until(t, 10*time.Minute, "the first segments to be remote only", func() bool {
		local, err := admin.ListLocalLogStartOffsets(t.Context(), "cold")
		for _, start := range local["cold"] {
			if start.Err != nil || start.Offset < records {
				return false
			}
		}
		return err == nil && len(local["cold"]) == partitions
	})

	const total = partitions * (records + 1)
	consumers := map[string]func(){
		"Java": func() {
			output := real.Run(t, 10*time.Minute, real.Java(t, "4.4.0", "org.apache.kafka.tools.ConsumerPerformance",
				"--bootstrap-server", b.Addr, "--topic", "cold", "--num-records", fmt.Sprint(total), "--timeout", "120000"))
			fixture.Contains(t, output, fmt.Sprint(", ", total, ", "))
		},
		"franz-go": func() {
			consumer := u.Client(kgo.ConsumeTopics("cold"))
			defer consumer.Close()
			for left := total; left > 0; {
				fetches := consumer.PollFetches(u.Context())
				must(t, fetches.Err())
				left -= fetches.NumRecords()
			}
		},
	}
	for name, consume := range consumers {
		b.Stop() // empties the cache
		b.Restart(t)
		consume()
		ratio := b.metric(t, "barnabas_tier_downloaded_bytes_total") / (partitions * records * size)
		t.Logf("%s: %.2f times the remote bytes were downloaded", name, ratio)
		if ratio < 1 || ratio > 1.3 {
			t.Errorf("%s: that is not between 1 and 1.3", name)
		}
	}
}
