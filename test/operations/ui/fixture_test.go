//go:build interop

package ui

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// markup is also in browser/harness.js. Without a slash it is a valid znode name.
const markup = `<marquee>&amp;`

func TestMain(m *testing.M) { real.Main(m) }

func must(t testing.TB, errs ...error) {
	t.Helper()
	if err := cmp.Or(errs...); err != nil {
		t.Fatal(err)
	}
}

func writeFile(t testing.TB, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// barnabas runs a command line whose arguments have no spaces.
func barnabas(t testing.TB, format string, args ...any) string {
	t.Helper()
	return real.Run(t, time.Minute, exec.Command(real.Binary(t), strings.Fields(fmt.Sprintf(format, args...))...))
}

func printed(p *real.Process, pattern string) string {
	re := regexp.MustCompile(pattern + `\n`)
	p.UntilRunning(time.Minute, "prints "+pattern, func() bool { return re.MatchString(p.Output()) })
	return re.FindStringSubmatch(p.Output())[1]
}

func urlOf(p *real.Process) string { return printed(p, `web UI.* (https?://\S+)`) }

func startUI(t testing.TB, bootstrap string, args ...string) *real.Process {
	cmd := exec.Command(real.Binary(t), append([]string{"ui", "--listen", "127.0.0.1:0", "--bootstrap-server", bootstrap}, args...)...)
	cmd.Env = append(os.Environ(), "TMPDIR="+t.TempDir())
	return real.Start(t, "ui", cmd)
}

// browse runs a script of browser/ with NAME=value settings.
func browse(t testing.TB, script string, settings ...string) string {
	t.Helper()
	cmd := real.Playwright(t, filepath.Join("browser", script))
	cmd.Env = append(cmd.Env, settings...)
	stdout, stderr, err := real.Try(t, 15*time.Minute, cmd)
	if err != nil {
		t.Fatalf("the browser script %s failed: %v\n%s%s", script, err, stdout, stderr)
	}
	return stdout
}

func connect(t testing.TB, addr string, opts ...kgo.Opt) *kgo.Client {
	k, err := kgo.NewClient(append(opts, kgo.SeedBrokers(addr), kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	must(t, err)
	t.Cleanup(k.Close)
	return k
}

func awaitBrokers(t testing.TB, addr string, n int) {
	admin := kadm.NewClient(connect(t, addr))
	real.Until(t, time.Minute, "all brokers are registered", func() bool {
		brokers, _ := admin.ListBrokers(kadm.WithAuthorizedOps(t.Context())) // bypasses kadm's cache
		return len(brokers) == n
	})
}

// fill creates what browser/reading.js expects.
func fill(t *testing.T, addr, zookeeper string, replicas int16) {
	k := connect(t, addr)
	admin := kadm.NewClient(k)
	for topic, partitions := range map[string]int32{"orders": 6, "page-views": 3, "payments": 2, "samples": 1} {
		_, err := admin.CreateTopic(t.Context(), partitions, replicas, map[string]*string{"retention.ms": new("-1")}, topic)
		must(t, err)
	}
	records := []*kgo.Record{
		{Topic: "samples", Key: []byte(markup), Value: []byte(`{"id":9007199254740993,"note":"` + markup + "\u202egnp.exe" + `"}`), Headers: []kgo.RecordHeader{{Key: markup, Value: []byte(markup)}}},
		{Topic: "samples", Value: []byte("\x00\xff\x10PK")},
		{Topic: "samples", Key: []byte("tombstone")},
	}
	for i := range 300 {
		records = append(records, &kgo.Record{Topic: "orders", Partition: int32(i % 6), Timestamp: time.Date(2024, 1, 31, 0, i, 0, 0, time.UTC),
			Key:     fmt.Appendf(nil, "order-%03d", i),
			Value:   fmt.Appendf(nil, `{"status":"paid","total":%d.50,"currency":"EUR","items":[{"sku":"A-%d","quantity":%d}],"gift":false}`, 9+i*37%200, i*91%997, 1+i%3),
			Headers: []kgo.RecordHeader{{Key: "source", Value: []byte("checkout")}}})
	}
	must(t, k.ProduceSync(t.Context(), records...).FirstErr())
	var offsets, views kadm.Offsets
	for p := range int32(6) {
		offsets.AddOffset("orders", p, 10+5*int64(p), -1) // a lag of 165
		views.AddOffset("page-views", p/2, 0, -1)
	}
	for group, offsets := range map[string]kadm.Offsets{"billing": offsets, markup + "/..?#": offsets, "analytics": views} {
		real.Until(t, time.Minute, "offsets are committed", func() bool { return admin.CommitAllOffsets(t.Context(), group, offsets) == nil })
	}
	connect(t, addr, kgo.ConsumerGroup("analytics"), kgo.ConsumeTopics("page-views"), kgo.ClientID("dashboard"), kgo.DisableAutoCommit())
	real.Start(t, "ZooKeeper consumer", exec.Command(real.Binary(t), "console-consumer", "--zookeeper", zookeeper, "--topic", "payments", "--group", "ledger", "--commit-on-write"))
	for _, node := range []string{"/consumers/archiver", "/consumers/archiver/offsets", "/consumers/archiver/offsets/orders", "/consumers/archiver/offsets/orders/0 8",
		"/" + markup + " " + markup + " world:anyone:cdrwa,digest:app:aGFzaA==:r", "/private x digest:app:aGFzaA==:r"} {
		barnabas(t, "zookeeper-shell %s create %s", zookeeper, node)
	}
	barnabas(t, "configs --bootstrap-server %s --alter --user etl --add-config SCRAM-SHA-256=[password=etl-secret]", addr)
	barnabas(t, "configs --bootstrap-server %s --alter --user etl --add-config producer_byte_rate=1048576", addr)
	barnabas(t, "acls --bootstrap-server %s --add --allow-principal User:etl --producer --topic staging- --resource-pattern-type prefixed", addr)

	var producer sync.WaitGroup // ends with the test's context
	t.Cleanup(producer.Wait)
	producer.Go(func() {
		for i, tick := 0, time.Tick(200*time.Millisecond); t.Context().Err() == nil; i++ {
			for n := range 40 + i%37 {
				k.TryProduce(t.Context(), &kgo.Record{Topic: "page-views", Partition: int32(n % 3), Value: fmt.Appendf(nil, `{"path":"/products/%d"}`, i+n)}, nil)
			}
			<-tick
		}
	})
}
