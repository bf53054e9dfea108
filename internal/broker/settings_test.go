package broker

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The properties of the logs and of the cleaner hold as soon as they are altered:
// a log that was only to be deleted from, by a cleaner that rests for a day, is
// compacted.
func TestLogsApplyChangedDefaultsAtRuntime(t *testing.T) {
	c := startCluster(t, 1, map[string]string{"log.cleaner.backoff.ms": "86400000", "log.segment.bytes": "500"})
	client := c.client(kgo.DefaultProduceTopic("t"))
	admin := kadm.NewClient(client)
	one := "1"
	if r, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"min.insync.replicas": &one}, "t"); err != nil || r.Err != nil {
		t.Fatalf("creating the topic: request error = %v, topic error = %v; want neither", err, r.Err)
	}
	for range 10 {
		if err := client.ProduceSync(t.Context(), kgo.KeyStringRecord("k", strings.Repeat("v", 100))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for key, value := range map[string]string{"log.cleanup.policy": "compact", "log.cleaner.min.cleanable.ratio": "0", "log.cleaner.backoff.ms": "10"} {
		r, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Op: kadm.SetConfig, Name: key, Value: &value}})
		if err != nil || r[0].Err != nil {
			t.Fatalf("setting %s = %+v, %v; want no error", key, r, err)
		}
	}
	until(t, "the log is compacted", func() bool {
		b, _ := os.ReadFile(filepath.Join(c.dirs[0], "cleaner-offset-checkpoint"))
		return strings.Contains(string(b), "\nt 0 ")
	})
}
