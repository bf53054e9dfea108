package barnabastest

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func connect(t *testing.T, c *Cluster, options ...kgo.Opt) (context.Context, *kgo.Client) {
	t.Helper()
	options = append(options, kgo.SeedBrokers(c.Addrs()[c.Leader("orders", 0)]), kgo.MetadataMinAge(10*time.Millisecond))
	client, err := kgo.NewClient(options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	return ctx, client
}

func produce(t *testing.T, c *Cluster, value string, options ...kgo.Opt) {
	t.Helper()
	ctx, client := connect(t, c, append(options, kgo.DisableIdempotentWrite())...)
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func expect(t *testing.T, c *Cluster, want ...string) {
	t.Helper()
	ctx, client := connect(t, c, kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("readers"))
	var got []string
	for len(got) < len(want) && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, want) {
		t.Fatalf("consumed %q, want %q", got, want)
	}
}

func TestParallelTestsHaveTheirOwnClusters(t *testing.T) {
	for i := range 4 {
		t.Run(fmt.Sprint("cluster, number ", i), func(t *testing.T) {
			t.Parallel()
			c := Start(t, WithTopic("orders", 1))
			produce(t, c, t.Name())
			expect(t, c, t.Name())
		})
	}
}

func TestRecordsAndAddressSurviveStopAndKill(t *testing.T) {
	t.Parallel()
	c := Start(t, WithTopic("orders", 1))
	for i, end := range []func(int){c.Stop, c.Kill} {
		produce(t, c, fmt.Sprint(i))
		ctx, client := connect(t, c)
		end(0)
		end(0)
		if client.Ping(ctx) == nil || c.Leader("orders", 0) != -1 {
			t.Error("the broker still serves")
		}
		_, err := os.Stat(filepath.Join(c.nodes[0].config.LogDirs()[0], ".kafka_cleanshutdown"))
		if clean, want := err == nil, i == 0; clean != want {
			t.Errorf("clean shutdown: %t, want %t", clean, want)
		}
		c.Restart(0)
	}
	c.Restart(0)
	expect(t, c, "0", "1")
}

func TestAnotherBrokerTakesOver(t *testing.T) {
	t.Parallel()
	c := Start(t, WithBrokers(3), WithTopic("orders", 1), WithProperty("min.insync.replicas", "2"))
	for i, end := range []func(int){c.Kill, c.Stop, c.Kill} {
		old := c.Leader("orders", 0)
		end(old)
		if now := c.Leader("orders", 0); now == old || now < 0 {
			t.Fatalf("broker %d is down, and the leader is %d", old, now)
		}
		produce(t, c, fmt.Sprint(i))
		c.Restart(old)
	}
	for _, step := range []func(int){c.Kill, c.Restart, c.Stop, c.Restart} {
		for id := range 3 {
			step(id)
		}
	}
	expect(t, c, "0", "1", "2")
}

func TestAGroupBeginsAndGoesOnWithABrokerDown(t *testing.T) {
	t.Parallel()
	c := Start(t, WithBrokers(3), WithTopic("orders", 1))
	produce(t, c, "0")
	c.Kill(0)

	ctx, client := connect(t, c, kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("readers"), kgo.DisableAutoCommit())
	records := client.PollFetches(ctx).Records()
	for len(records) == 0 && ctx.Err() == nil {
		records = client.PollFetches(ctx).Records()
	}
	if len(records) != 1 {
		t.Fatalf("records = %d, want 1", len(records))
	}

	c.Restart(0)
	c.Kill(int(kadm.NewClient(client).FindGroupCoordinators(ctx, "readers")["readers"].NodeID))
	for err := client.CommitRecords(ctx, records...); err != nil; err = client.CommitRecords(ctx, records...) {
		if !pacing.Sleep(ctx, 50*time.Millisecond) {
			t.Fatalf("commit after the loss of the coordinator: %v", err)
		}
	}
}

func TestPropertiesAndTopicConfigsApply(t *testing.T) {
	t.Parallel()
	c := Start(t, WithTopic("orders", 4), WithTopicConfig("orders", "retention.ms", "12345678"),
		WithProperty("listeners", "SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0"),
		WithProperty("sasl.enabled.mechanisms", "PLAIN"),
		WithProperty("listener.name.sasl_plaintext.plain.sasl.jaas.config", `org.apache.kafka.common.security.plain.PlainLoginModule required user_app="secret";`))
	c.Restart(0)
	ctx, client := connect(t, c, kgo.SASL(plain.Auth{User: "app", Pass: "secret"}.AsMechanism()))
	configs, err := kadm.NewClient(client).DescribeTopicConfigs(ctx, "orders")
	if err != nil || !slices.ContainsFunc(configs[0].Configs, func(c kadm.Config) bool { return c.Key == "retention.ms" && c.MaybeValue() == "12345678" }) {
		t.Errorf("the topic lacks its override: %v", err)
	}
	if c.Leader("orders", 3) != 0 || c.Leader("orders", 4) != -1 {
		t.Error("the topic does not have 4 partitions")
	}
}

func TestLogLinesNameTheirBrokerWithAKeyOfItsOwn(t *testing.T) {
	t.Parallel()
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	t.Run("cluster", func(t *testing.T) {
		Start(t, WithBrokers(2), WithLogger(slog.New(slog.NewTextHandler(file, nil)))).Kill(1)
	})
	log, err := os.ReadFile(file.Name())
	if err != nil || !strings.Contains(string(log), " node=1 ") {
		t.Errorf("no line of broker 1: %v\n%s", err, log)
	}
}

// fatalRecorder keeps the message of Fatalf instead of failing the test.
type fatalRecorder struct {
	testing.TB
	message chan string
}

func (r fatalRecorder) Fatalf(format string, args ...any) {
	r.message <- fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestMistakesFailTheTestWithTheirCause(t *testing.T) {
	t.Parallel()
	for want, options := range map[string][]Option{
		"at least one broker":    {WithBrokers(0)},
		"at least one partition": {WithTopic("t", 0)},
		"ASCII letters":          {WithTopic("a/b", 1)},
		"no WithTopic":           {WithTopicConfig("t", "retention.ms", "1")},
		"retention.ms":           {WithTopic("t", 1), WithTopicConfig("t", "retention.ms", "long")},
		"num.partitions":         {WithProperty("num.partitions", "many")},
		"sets this property":     {WithProperty("log.dirs", "data")},
		"no broker 1":            nil,
	} {
		r := fatalRecorder{t, make(chan string, 1)}
		go func() {
			defer close(r.message)
			Start(r, options...).Kill(1)
		}()
		if got := <-r.message; !strings.Contains(got, want) {
			t.Errorf("failed with %q, want %q", got, want)
		}
	}
}

// cleanups lets a benchmark end each cluster before it starts the next.
type cleanups struct {
	testing.TB
	list []func()
}

func (c *cleanups) Cleanup(f func()) { c.list = append(c.list, f) }

func BenchmarkStart(b *testing.B) {
	for _, brokers := range []int{1, 3} {
		b.Run(fmt.Sprint("brokers=", brokers), func(b *testing.B) {
			for b.Loop() {
				tb := &cleanups{TB: b}
				Start(tb, WithBrokers(brokers), WithTopic("orders", 3))
				b.StopTimer()
				for _, f := range slices.Backward(tb.list) {
					f()
				}
				b.StartTimer()
			}
		})
	}
}
