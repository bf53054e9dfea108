//go:build interop

package safeguards

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func describe(records []*kgo.Record) (lines []string) {
	for _, r := range records {
		lines = append(lines, fmt.Sprintf("%q %q null=%v %v %d", r.Key, r.Value, r.Value == nil, r.Headers, r.Timestamp.UnixMilli()))
	}
	return lines
}

// loseRecords has broker 2 acknowledge records and then truncate them after an
// unclean election. It returns the committed ones and the set-aside files.
func loseRecords(c *fixture.Cluster) (lost []*kgo.Record, files []string) {
	t := c.T()
	c.CreateTopicOn("orders", []int32{2, 3}, "unclean.leader.election.enable=true", "segment.bytes=1024", "retention.ms=-1")
	plain, txn := c.Client(kgo.DefaultProduceTopic("orders")), c.Client(kgo.DefaultProduceTopic("orders"), kgo.TransactionalID("x"))
	c.SendRecords(plain, kgo.StringRecord("on both replicas"))
	c.Node(3).Stop()
	c.AwaitISR("orders", 2, 1)
	for i := range 20 {
		r := &kgo.Record{Key: []byte{0xff, byte(i)}, Timestamp: time.UnixMilli(1_600_000_000_000), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{0}}}}
		if i > 0 {
			r.Value = fmt.Appendf(nil, "order %d\n", i)
		}
		c.SendRecords(plain, r)
		lost = append(lost, r)
	}
	for _, outcome := range []string{"aborted", "committed", "open"} {
		r := kgo.StringRecord(outcome)
		fixture.Check(t, txn.BeginTransaction())
		c.SendRecords(txn, r)
		if outcome != "open" {
			fixture.Check(t, txn.EndTransaction(c.Context(), outcome == "committed"))
		}
		if outcome == "committed" {
			lost = append(lost, r)
		}
	}
	c.Node(2).Stop()
	c.Node(3).Restart(t)
	c.AwaitISR("orders", 3, 1)
	c.Node(2).Restart(t)
	c.AwaitISR("orders", 3, 2)
	files, err := filepath.Glob(filepath.Join(c.Node(2).Dir, "set-aside.orders-0.*"))
	if err != nil || len(files) < 2 {
		t.Fatalf("set-aside files: %v, %v", files, err)
	}
	return lost, files
}

// The procedure of docs/recover/set-aside.md.
func TestTruncatedRecordsCanBeReadAndRestored(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	lost, files := loseRecords(c)
	untilLogged(t, c.Node(2), "ERROR", "truncated below the high watermark", "partition=orders-0", "committed_records=25", files[0])
	untilLogged(t, c.Node(2), "truncated log", "log diverged from the leader", "leader=3")
	if out := barnabas(t, "dump-log", "--print-data-log", "--files", strings.Join(files, ",")); strings.Count(out, "payload: order") != 19 {
		t.Errorf("dump-log printed:\n%s", out)
	}
	restore := []string{"restore-records", "--bootstrap-server", c.Bootstrap, "--topic", "orders"}
	corrupt := filepath.Join(t.TempDir(), filepath.Base(files[1]))
	data, err := os.ReadFile(files[1])
	fixture.Check(t, err)
	fixture.Check(t, os.WriteFile(corrupt, data[:len(data)-1], 0o644))
	rejected(t, "corrupt or incomplete batch", append(restore, "--files", files[0], corrupt)...)
	rejected(t, "overlap", append(restore, "--files", files[0], files[0])...)
	for options, want := range map[string]string{
		"--dry-run": "Would restore 21 records",
		"--dry-run --include-open-transactions --from-offset 11": "Would restore 12 records",
		"": "Restored 21 records; skipped 1 of aborted and 1 of open transactions.",
	} {
		if out := barnabas(t, slices.Concat(restore, strings.Fields(options), []string{"--files"}, files)...); !strings.Contains(out, want) {
			t.Errorf("restore-records %s printed %q, want %q", options, out, want)
		}
	}
	if got, want := describe(readCommitted(c, "orders")[1:]), describe(lost); !slices.Equal(got, want) {
		t.Errorf("restored:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

//tier:release runs a cluster for a rarer case
func TestOtherBrokersStartBesideSetAsideFiles(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "inter.broker.protocol.version=2.8")
	_, files := loseRecords(c)
	b := c.Node(2)
	running := b.Process
	for _, version := range []string{"previous release", "2.8.2", "3.9.1"} {
		running.Stop()
		c.AwaitISR("orders", 3, 1)
		if version == "previous release" {
			_, release := real.ReleaseAt(t, real.PreviousRelease)
			b.RestartAs(t, release)
			running = b.Process
		} else {
			running = c.AddKafka(2, version, fixture.InDir(b.Dir), fixture.With("inter.broker.protocol.version=2.8")).Process
		}
		c.AwaitISR("orders", 3, 2)
		for _, file := range files {
			if _, err := os.Stat(file); err != nil {
				t.Errorf("a set-aside file did not survive the start of %s: %v", version, err)
			}
		}
	}
}
