//go:build interop

package quorum

import (
	"context"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const timeout = 2 * time.Minute

type node = real.QuorumNode

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "4") // the tests mostly wait for timeouts
	real.Main(m)
}

// quick shortens the waits that follow a fault.
var quick = []string{"zookeeper.session.timeout.ms=4000", "replica.lag.time.max.ms=3000", "controlled.shutdown.retry.backoff.ms=200",
	"min.insync.replicas=2", "offsets.topic.num.partitions=1"}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func contains(t *testing.T, text string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing from:\n%s", want, text)
		}
	}
}

// try runs a barnabas command, and returns all its output.
func try(t *testing.T, line string) (string, error) {
	t.Helper()
	stdout, stderr, err := real.Try(t, timeout, exec.Command(real.Binary(t), strings.Fields(line)...))
	return stdout + stderr, err
}

// run repeats a command until it succeeds, since a busy machine can cause an election.
func run(t *testing.T, line string) (out string) {
	t.Helper()
	var err error
	defer func() {
		if err != nil {
			t.Log(out)
		}
	}()
	real.Until(t, timeout, line, func() bool { out, err = try(t, line); return err == nil })
	return out
}

func fail(t *testing.T, line string) string {
	t.Helper()
	out, err := try(t, line)
	if err == nil {
		t.Fatalf("%s succeeded, want a failure:\n%s", line, out)
	}
	return out
}

func without(nodes []*node, n *node) []*node {
	return slices.DeleteFunc(slices.Clone(nodes), func(other *node) bool { return other == n })
}

func wipe(t *testing.T, n *node) {
	t.Helper()
	n.Kill()
	must(t, os.RemoveAll(n.Dir))
}

// files lists what is under dir, except for empty files such as locks.
func files(dir string) (list string) {
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error { // dir may not exist
		if err == nil && !d.IsDir() {
			if data, _ := os.ReadFile(path); len(data) > 0 {
				list += fmt.Sprintf("%s %d\n", path, len(data))
			}
		}
		return nil
	})
	return list
}

func client(t *testing.T, nodes []*node, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	var seeds []string
	for _, n := range nodes {
		seeds = append(seeds, n.Addr)
	}
	k, err := kgo.NewClient(append(options, kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1),
		kgo.DialTimeout(time.Second), kgo.RequestTimeoutOverhead(time.Second), kgo.ProduceRequestTimeout(time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))...)
	must(t, err)
	t.Cleanup(k.Close)
	return k
}

// createTopic needs the controller and a ZooKeeper that accepts writes.
func createTopic(t *testing.T, nodes []*node, topic string, partitions int32, replicas int16) {
	t.Helper()
	admin := kadm.NewClient(client(t, nodes))
	real.Until(t, timeout, "the creation of "+topic, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := admin.CreateTopic(ctx, partitions, replicas, nil, topic)
		return err == nil || strings.Contains(err.Error(), "TOPIC_ALREADY_EXISTS")
	})
}

// load produces consecutive numbers to each partition of a topic with acks=all.
type load struct {
	t     *testing.T
	nodes []*node
	topic string
	acked []atomic.Int64 // by partition: how many
	stop  func()
}

func startLoad(t *testing.T, nodes []*node, replicas int16) *load {
	t.Helper()
	l := &load{t: t, nodes: nodes, topic: "load", acked: make([]atomic.Int64, 3)}
	createTopic(t, nodes, l.topic, int32(len(l.acked)), replicas)
	k := client(t, nodes, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	l.stop = func() { cancel(); k.Close(); running.Wait() }
	t.Cleanup(l.stop)
	for p := range l.acked {
		running.Go(func() {
			tick := time.NewTicker(20 * time.Millisecond)
			defer tick.Stop()
			for ; ctx.Err() == nil; <-tick.C {
				r := &kgo.Record{Topic: l.topic, Partition: int32(p), Value: strconv.AppendInt(nil, l.acked[p].Load(), 10)}
				if k.ProduceSync(ctx, r).FirstErr() == nil {
					l.acked[p].Add(1)
				}
			}
		})
	}
	l.progress("at first")
	return l
}

// progress waits until every partition has acknowledged more records.
func (l *load) progress(when string) {
	l.t.Helper()
	for p := range l.acked {
		goal := l.acked[p].Load() + 3
		real.Until(l.t, timeout, fmt.Sprintf("writes to partition %d %s", p, when), func() bool { return l.acked[p].Load() >= goal })
	}
}

// verify stops the load and reads every acknowledged record. A record whose write
// failed may be repeated.
func (l *load) verify() {
	l.t.Helper()
	l.stop()
	k := client(l.t, l.nodes, kgo.ConsumeTopics(l.topic), kgo.FetchMaxWait(100*time.Millisecond))
	ctx, cancel := context.WithTimeout(l.t.Context(), timeout)
	defer cancel()
	next := make([]int64, len(l.acked))
	for p := range l.acked {
		for next[p] < l.acked[p].Load() {
			for _, r := range k.PollFetches(ctx).Records() {
				n, err := strconv.ParseInt(string(r.Value), 10, 64)
				if err != nil || n > next[r.Partition] {
					l.t.Fatalf("partition %d has %q at offset %d: record %d is lost", r.Partition, r.Value, r.Offset, next[r.Partition])
				}
				next[r.Partition] = max(next[r.Partition], n+1)
			}
			if ctx.Err() != nil {
				l.t.Fatalf("partition %d has %d of %d acknowledged records", p, next[p], l.acked[p].Load())
			}
		}
	}
	l.t.Logf("read all acknowledged records: %v", next)
}
