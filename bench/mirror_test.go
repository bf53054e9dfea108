//go:build bench

package bench

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"barnabas/test/load"
	"barnabas/test/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	mirrorPartitions = 4
	mirrorRecordSize = 1000
	mirrorBacklog    = 1_000_000 // records
)

// mirrorMakerProperties has larger batches than MirrorMaker's default, which is much slower.
const mirrorMakerProperties = `clusters=a,b
a.bootstrap.servers=%s
b.bootstrap.servers=%s
a->b.enabled=true
a->b.topics=copied
b->a.emit.heartbeats.enabled=false
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
tasks.max=2
b.producer.batch.size=524288
replication.factor=1
checkpoints.topic.replication.factor=1
heartbeats.topic.replication.factor=1
offset-syncs.topic.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
config.storage.replication.factor=1
`

// TestMirrorBesideMirrorMaker copies a backlog and then a steady load from Kafka to Barnabas. The
// CPU time is that of the destination and the copier, without the first fifth of the backlog.
func TestMirrorBesideMirrorMaker(t *testing.T) {
	source := real.KRaft(t)
	load.CreateTopic(t, load.NewAdmin(t, []string{source.Addr}), "copied", mirrorPartitions, []int32{1}, nil)
	producer := mirrorClient(t, source.Addr, kgo.DefaultProduceTopic("copied"), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	value, produced := make([]byte, mirrorRecordSize), kgo.AbortingFirstErrPromise(producer)
	_, _ = rand.Read(value) // never fails
	for range mirrorBacklog {
		producer.Produce(t.Context(), &kgo.Record{Value: value}, produced.Promise())
	}
	if err := produced.Err(); err != nil {
		t.Fatal(err)
	}
	t.Run("link", func(t *testing.T) {
		to := real.Barnabas(t, 1)
		real.Start(t, "mirror create", exec.Command(real.Binary(t), "mirror", "create", "--bootstrap-server", to.Addr,
			"--name", "a", "--source", source.Addr, "--topics", "copied"))
		measureBacklog(t, source.Addr, to.Addr, to.PID())
		measureMirrorLag(t, producer, to.Addr)
	})
	t.Run("MirrorMaker", func(t *testing.T) {
		to, file := real.Barnabas(t, 1), filepath.Join(t.TempDir(), "mm2.properties")
		if err := os.WriteFile(file, fmt.Appendf(nil, mirrorMakerProperties, source.Addr, to.Addr), 0o600); err != nil {
			t.Fatal(err)
		}
		maker := real.Start(t, "MirrorMaker", exec.Command("java", "-Xms1g", "-Xmx1g", "-cp",
			filepath.Join(real.Cache(), "mirror-maker", "*"), "org.apache.kafka.connect.mirror.MirrorMaker", file))
		measureBacklog(t, source.Addr, to.Addr, to.PID(), maker.PID())
		measureMirrorLag(t, producer, to.Addr)
	})
}

func mirrorClient(t *testing.T, addr string, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(addr))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func measureBacklog(t *testing.T, source, destination string, pids ...int) {
	reach := func(addr string, records int64) (total int64, cpu float64, at time.Time) {
		admin := load.NewAdmin(t, []string{addr})
		real.Until(t, 10*time.Minute, "the records", func() bool {
			ends, _ := admin.ListEndOffsets(t.Context(), "copied") // the topic may not exist yet
			total = 0
			for _, end := range ends["copied"] {
				total += end.Offset
			}
			return total >= records
		})
		for _, pid := range pids {
			cpu += cpuSeconds(pid)
		}
		return total, cpu, time.Now()
	}
	all, _, _ := reach(source, mirrorBacklog)
	warm, cpuBefore, began := reach(destination, all/5)
	_, cpu, ended := reach(destination, all)
	gigabytes := float64(all-warm) * mirrorRecordSize / 1e9
	t.Logf("backlog: %.0f MB/s, %.2f CPU seconds per GB", 1000*gigabytes/ended.Sub(began).Seconds(), (cpu-cpuBefore)/gigabytes)
}

// measureMirrorLag measures from a send to the source until a consumer of the destination has the record.
func measureMirrorLag(t *testing.T, producer *kgo.Client, destination string) {
	const perTick, tick, warmUp, samples = 25, 5 * time.Millisecond, 10_000, 50_000
	consumer := mirrorClient(t, destination, kgo.ConsumeTopics("copied"), kgo.ConsumeStartOffset(kgo.NewOffset().AtEnd()))
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	var sending sync.WaitGroup
	defer sending.Wait()
	defer cancel()
	sending.Go(func() {
		for ticks, value := time.Tick(tick), make([]byte, mirrorRecordSize); ctx.Err() == nil; <-ticks {
			for range perTick {
				producer.Produce(context.Background(), &kgo.Record{Value: value}, nil)
			}
		}
	})
	var lags []time.Duration
	for len(lags) < warmUp+samples {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		fetches.EachRecord(func(r *kgo.Record) { lags = append(lags, time.Since(r.Timestamp)) })
	}
	lags = slices.Sorted(slices.Values(lags[warmUp:]))
	t.Logf("lag at 5 MB/s: p50 %v, p99 %v", lags[len(lags)/2], lags[len(lags)*99/100])
}
