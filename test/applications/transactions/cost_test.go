//go:build interop

package transactions

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// BenchmarkTransactions commits transactions on three nodes that share a disk. Each transaction has one
// record in each partition. An operation is one transaction of each producer, so one producer gives the
// latency, and many give the throughput. The "plain" rows write single records to another topic.
func BenchmarkTransactions(b *testing.B) {
	lastRelease := fixture.OfRelease(real.PreviousRelease)
	off := fixture.With(real.NoFsync, "log.flush.transactions=false")
	for _, system := range []struct {
		name   string
		start  func(*testing.B) (bootstrap string)
		warmUp time.Duration
	}{
		{"kafka-4.4", threeKafkaNodes, 30 * time.Second}, // it does not fsync, so a slow fsync would change nothing
		{"previous", threeNodesWith(lastRelease), time.Second},
		{"tree-off", threeNodesWith(off), time.Second},
		{"tree", threeNodesWith(), time.Second},
		{"previous+2ms", threeNodesWith(lastRelease, slowFsyncs(2*time.Millisecond)), time.Second},
		{"tree+0ms", threeNodesWith(slowFsyncs(time.Microsecond)), time.Second}, // shows what strace costs
		{"tree+2ms", threeNodesWith(slowFsyncs(2 * time.Millisecond)), time.Second},
	} {
		b.Run(system.name, func(b *testing.B) { benchmarkSystem(b, system.start(b), system.warmUp) })
	}
}

func threeNodesWith(options ...fixture.Option) func(*testing.B) string {
	return func(b *testing.B) string { return fixture.Start(b, 3, options...).Bootstrap }
}

func threeKafkaNodes(b *testing.B) string {
	controller := "127.0.0.1:" + real.FreePort(b)
	common := []string{
		"controller.quorum.voters=1@" + controller,
		"transaction.state.log.replication.factor=3",
		"transaction.state.log.num.partitions=3",
	}
	first := real.KRaftFullSize(b, append(common, "listeners=PLAINTEXT://{addr},CONTROLLER://"+controller)...)
	for _, id := range []string{"2", "3"} {
		real.KRaftFullSize(b, append(common, "node.id="+id, "process.roles=broker", "listeners=PLAINTEXT://{addr}")...)
	}
	return first.Addr
}

// slowFsyncs adds a delay to each fsync of a node.
func slowFsyncs(delay time.Duration) fixture.Option {
	const calls = "fsync,fdatasync,syncfs"
	args := []string{
		"--daemonize", // the node stays the process that the fixture kills
		"--follow-forks", "--seccomp-bpf", "--output=" + os.DevNull, "--trace=" + calls,
		fmt.Sprintf("--inject=%s:delay_exit=%d", calls, delay.Microseconds()),
	}
	return func(t testing.TB, n *fixture.Node) {
		if _, err := exec.LookPath("strace"); err != nil {
			t.Skip(err)
		}
		n.In = func(cmd *exec.Cmd) *exec.Cmd { return exec.Command("strace", slices.Concat(args, cmd.Args)...) }
	}
}

func benchmarkSystem(b *testing.B, bootstrap string, warmUp time.Duration) {
	user := fixture.UserOf(b, bootstrap)
	user.Run("topics --create --topic payments --partitions 100 --replication-factor 3")
	user.Run("topics --create --topic plain --partitions 1 --replication-factor 3")
	var payers []*kgo.Client
	for i := range 16 {
		payers = append(payers, user.Client(kgo.TransactionalID(fmt.Sprint("payer-", i)), kgo.ProducerLinger(0)))
	}
	for began := time.Now(); time.Since(began) < warmUp; {
		commitTogether(b, payers, 100)
	}
	for _, partitions := range []int{1, 100} {
		for _, producers := range []int{1, len(payers)} {
			b.Run(fmt.Sprintf("partitions=%d/producers=%d", partitions, producers), func(b *testing.B) {
				commitTogether(b, payers, 1) // waits for the markers of the row before
				var latencies []time.Duration
				for b.Loop() {
					latencies = append(latencies, commitTogether(b, payers[:producers], partitions)...)
				}
				reportLatencies(b, latencies, "txn/s")
			})
		}
	}

	commitTogether(b, payers, 1)
	plain := user.Client(kgo.ProducerLinger(0))
	user.Send(plain, "plain", 0, "key=value")
	b.Run("plain/alone", func(b *testing.B) { benchmarkPlain(b, plain) })
	b.Run("plain/beside-transactions", func(b *testing.B) {
		ctx, cancel := context.WithCancel(b.Context())
		var paying sync.WaitGroup
		defer paying.Wait()
		defer cancel()
		paying.Go(func() {
			for ctx.Err() == nil {
				commitTogether(b, payers[:1], 3) // so that each node leads one of the partitions
			}
		})
		benchmarkPlain(b, plain)
	})
}

func benchmarkPlain(b *testing.B, client *kgo.Client) {
	var latencies []time.Duration
	for b.Loop() {
		began := time.Now()
		record := &kgo.Record{Topic: "plain", Value: []byte("seen")}
		fixture.Check(b, client.ProduceSync(b.Context(), record).FirstErr())
		latencies = append(latencies, time.Since(began))
	}
	reportLatencies(b, latencies, "records/s")
}

func reportLatencies(b *testing.B, latencies []time.Duration, rateUnit string) {
	slices.Sort(latencies)
	b.ReportMetric(float64(len(latencies))/b.Elapsed().Seconds(), rateUnit)
	for _, percentile := range []int{50, 99} {
		latency := latencies[len(latencies)*percentile/100]
		b.ReportMetric(latency.Seconds()*1000, fmt.Sprintf("p%d-ms", percentile))
	}
}

// commitTogether commits one transaction of each client, and returns how long each took.
func commitTogether(b *testing.B, clients []*kgo.Client, partitions int) []time.Duration {
	latencies := make([]time.Duration, len(clients))
	var running sync.WaitGroup
	for i, client := range clients {
		running.Go(func() {
			began := time.Now()
			if err := commitPayments(b.Context(), client, partitions); err != nil {
				b.Error(err)
			}
			latencies[i] = time.Since(began)
		})
	}
	running.Wait()
	return latencies
}

func commitPayments(ctx context.Context, client *kgo.Client, partitions int) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	var records []*kgo.Record
	for partition := range int32(partitions) {
		records = append(records, &kgo.Record{Topic: "payments", Partition: partition, Value: []byte("paid")})
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	return client.EndTransaction(ctx, kgo.TryCommit)
}
