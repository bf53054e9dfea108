//go:build interop && release

package storage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/test/support/real"
)

// Kafka leaves the list of segments stale. What its retention has deleted is not missing.
func TestRetentionByKafkaIsNoDamage(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.start("barnabas")
	w.create("t", "segment.bytes", "1024")
	c := w.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 8 {
		w.produce(c, &kgo.Record{Topic: "t", Value: []byte(strings.Repeat("v", 900))})
	}
	w.stop()

	w.start("3.9.1", "log.retention.bytes=2500", "log.initial.task.delay.ms=0")
	real.Until(t, time.Minute, "Kafka deletes five segments", func() bool {
		epochs, _ := os.ReadFile(filepath.Join(w.dir, "t-0", "leader-epoch-checkpoint"))
		segments, _ := filepath.Glob(filepath.Join(w.dir, "t-0", "*.log")) // renamed after the log start has moved
		return strings.Contains(string(epochs), "\n0 5\n") && len(segments) == 3
	})
	w.process.Kill()

	w.start("barnabas")
	if start, end := w.ends("t"); start != 5 || end != 8 || len(w.kcat("t")) != 3 {
		t.Errorf("the log has [%d, %d), want [5, 8)", start, end)
	}
	if w.stop(); strings.Contains(w.process.Output(), "missing or corrupt") {
		t.Errorf("damage was reported:\n%s", w.process.Output())
	}
}
