//go:build interop && release

package streams

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The cluster is destroyed while the application works. On its restore, a new instance must count each
// word of the restored input exactly once.
func TestStreamsCountWordsExactlyAfterARestore(t *testing.T) {
	const partitions = 4
	classPath, class := real.Compiled(t, real.Streams(t), "testdata/WordCount.java")
	launch := func(c *fixture.Cluster) *real.Process {
		return real.Start(t, "streams", real.QuickJava("256m", real.Log4j(t),
			"-cp", classPath, class, c.Bootstrap, "lines", "counts", t.TempDir(), fmt.Sprint(len(c.Nodes))))
	}
	follow := func(c *fixture.Cluster) *counted {
		client := c.Client(kgo.ConsumeTopics("counts"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		return &counted{client: client, counts: map[string]int{}}
	}
	store := append(real.StartS3(t).Properties("backup."), "backup.encryption.secret=0123456789abcdef")
	original := fixture.Start(t, 3, fixture.With(store...), fixture.With("backup.max.lag.ms=3000"))
	original.Run(fmt.Sprint("topics create --replication-factor 3 --topic lines --partitions ", partitions))
	original.Run(fmt.Sprint("topics create --replication-factor 3 --topic counts --partitions ", partitions))
	instance, counts := launch(original), follow(original)
	lines, _ := text(t)
	producer, sent := original.Client(), 0
	feedUntil := func(words int) {
		real.Until(t, patience, "words to be counted", func() bool {
			for p := range int32(partitions) {
				original.Send(producer, "lines", p, "="+lines[sent%len(lines)])
				sent++
			}
			counts.more(t)
			return counts.total() >= words
		})
	}
	feedUntil(500)
	original.Await("backup now", "complete up to")
	backedUp := counts.total()
	feedUntil(backedUp + 3000)
	original.Destroy(original.Nodes...)
	instance.Kill()

	restored := fixture.Start(t, 1)
	output := restored.Run("restore --time 0s --from " + fixture.PropertiesFile(t, store...))
	fixture.Contains(t, output, "It is a consistent cut")
	restored.Run("restore resume-retention")
	want, words := map[string]int{}, 0
	for p := range int32(partitions) {
		restored.Send(restored.Client(), "lines", p, "=after the restore")
		for _, record := range restored.Read("lines", p) {
			_, line, _ := strings.Cut(record, "=")
			for _, word := range between.Split(strings.ToLower(line), -1) {
				if word != "" {
					want[word]++
					words++
				}
			}
		}
	}
	launch(restored)
	counts = follow(restored)
	real.Until(t, patience, "all words to be counted", func() bool {
		counts.more(t)
		return counts.total() >= words
	})
	counts.more(t)
	t.Logf("%d words were restored and counted; %d had been counted before the first cut", words, backedUp)
	if len(counts.wrong) > 0 || !maps.Equal(counts.counts, want) || words < backedUp {
		t.Errorf("%d words were counted; these counts were committed twice: %v", counts.total(), counts.wrong)
	}
}
