//go:build interop

package power

import (
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	numberPartitions = 3
	producerPatience = 3 * time.Minute
)

// Java and franz-go are idempotent by default and librdkafka is not, so each runs in both ways.
func TestCleanRestartsOnASlowDiskLoseAndDuplicateNothing(t *testing.T) {
	for _, variant := range []struct {
		nodes, restarts int
		delay           time.Duration
		inCI            bool
	}{
		{1, 8, 3 * time.Millisecond, false},
		{1, 2, 50 * time.Millisecond, true},
		{3, 3, 3 * time.Millisecond, true},
		{3, 3, 50 * time.Millisecond, false},
	} {
		if !variant.inCI && !load.EveryVariant() {
			continue
		}
		t.Run(fmt.Sprintf("%d nodes with %v", variant.nodes, variant.delay), func(t *testing.T) {
			c := fixture.Start(t, variant.nodes, withSlowFsyncs(t, variant.delay), fixture.With(real.PatientPeers))
			var topics []string
			for _, client := range []string{"java", "librdkafka", "franz-go"} {
				topics = append(topics, client+"-idempotent", client+"-plain")
			}
			for _, topic := range topics {
				c.Run(fmt.Sprint("topics create ", topic, " --partitions ", numberPartitions))
			}

			finishers := map[string]func() int{
				"java":       sendNumbers(t, "java", real.Java(t, "4.4.0", "testdata/Numbers.java", c.Bootstrap)),
				"librdkafka": sendNumbers(t, "librdkafka", real.Python(t, "testdata/send_numbers.py", c.Bootstrap)),
				"franz-go":   sendNumbersWithFranz(c),
			}
			awaitNewRecords(c, topics)
			for i := range variant.restarts {
				n := c.Nodes[i%variant.nodes]
				if status := n.Stop(); status != 0 {
					t.Fatalf("exit status of node %d = %d, want 0", n.ID, status)
				}
				c.Start(n)
				awaitNewRecords(c, topics)

				// The controller would give the node its leaderships back after 30 seconds.
				if variant.nodes > 1 {
					c.Await("leader-election --election-type preferred --all-topic-partitions")
					awaitNewRecords(c, topics)
				}
			}

			for client, finish := range finishers {
				sent := finish()
				checkNumbers(c, client+"-idempotent", numberPartitions, sent)
				checkNumbers(c, client+"-plain", numberPartitions, sent)
			}
		})
	}
}

// The stop gives up on the fsync, so each producer repeats all batches that it has in flight.
func TestLargeBatchesThatAStopLeavesUnacknowledgedAreStoredOnce(t *testing.T) {
	const topic, producers, inFlight, size = "large", 2, 5, 900_000
	c := fixture.Start(t, 1)
	n := c.Node(1)
	c.Run("topics create " + topic + " --partitions 1")

	var sending sync.WaitGroup
	sent, padding := 0, make([]byte, size)
	send := func(client *kgo.Client) {
		sending.Add(1)
		client.Produce(c.Context(), &kgo.Record{Topic: topic, Key: fmt.Append(nil, sent), Value: padding}, func(r *kgo.Record, err error) {
			defer sending.Done()
			if err != nil {
				t.Errorf("failed to send %s: %v", r.Key, err)
			}
		})
		sent++
	}

	// franz-go has one request in flight until its first succeeds.
	var clients []*kgo.Client
	var failures failedConnections
	for range producers {
		clients = append(clients, c.Client(kgo.WithHooks(&failures)))
		send(clients[len(clients)-1])
	}
	sending.Wait()

	tracer := real.Start(t, "strace", exec.Command(strace(t), append(delayFsyncs(time.Hour), "--attach", strconv.Itoa(n.PID()))...))
	tracer.UntilRunning(time.Minute, "strace attaches", func() bool { return strings.Contains(tracer.Output(), "attached") })
	for range inFlight {
		for _, client := range clients {
			send(client)
		}
	}
	real.Until(t, time.Minute, "several batches of each producer are stored", func() bool {
		info, err := fs.Stat(os.DirFS(n.Dir), topic+"-0/00000000000000000000.log")
		return err == nil && info.Size() > int64(sent-producers)*size
	})

	n.Signal(syscall.SIGTERM)
	real.Until(t, time.Minute, "a producer tries to connect again", func() bool { return failures.Load() > 0 })
	tracer.Signal(syscall.SIGKILL)
	<-n.Done()
	c.Start(n)

	sending.Wait()
	checkNumbers(c, topic, 1, sent)
}

// failedConnections counts them as a hook of franz-go.
type failedConnections struct{ atomic.Int32 }

func (f *failedConnections) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err != nil {
		f.Add(1)
	}
}

func strace(t *testing.T) string {
	path, err := exec.LookPath("strace")
	if err != nil {
		t.Skip(err)
	}
	return path
}

// delayFsyncs returns the arguments with which strace adds a delay to each fsync.
func delayFsyncs(delay time.Duration) []string {
	const calls = "fsync,fdatasync,syncfs"
	return []string{"--follow-forks", "--output=" + os.DevNull, "--trace=" + calls, fmt.Sprintf("--inject=%s:delay_exit=%d", calls, delay.Microseconds())}
}

// withSlowFsyncs runs the nodes under strace. That detaches itself, so signals still reach the node's own process.
func withSlowFsyncs(t *testing.T, delay time.Duration) fixture.Option {
	script := filepath.Join(t.TempDir(), "barnabas")
	text := fmt.Sprintf("#!/bin/sh\nexec %q --daemonize --seccomp-bpf %s %q \"$@\"\n", strace(t), strings.Join(delayFsyncs(delay), " "), real.Binary(t))
	fixture.Check(t, os.WriteFile(script+".txt", []byte(text), 0o600))

	// Executing a file fails while any child of a parallel test has inherited it open for writing.
	real.Run(t, time.Minute, exec.Command("install", script+".txt", script))
	return func(_ testing.TB, n *fixture.Node) { n.Binary = script }
}

var sentNumbers = regexp.MustCompile(`(?m)^sent (\d+) numbers`)

// sendNumbers starts a program of testdata. finish ends it, and returns how many numbers it has sent to each topic.
func sendNumbers(t *testing.T, name string, cmd *exec.Cmd) (finish func() int) {
	input, err := cmd.StdinPipe()
	fixture.Check(t, err)
	process := real.Start(t, name, cmd)

	return func() int {
		fmt.Fprintln(input)
		real.Until(t, producerPatience, name+" has its acknowledgements", func() bool { return sentNumbers.MatchString(process.Output()) })
		fixture.Lacks(t, process.Output(), "failed to send")
		count, err := strconv.Atoi(sentNumbers.FindStringSubmatch(process.Output())[1])
		fixture.Check(t, err)
		return count
	}
}

// sendNumbersWithFranz does in the test's process what the programs of testdata do.
func sendNumbersWithFranz(c *fixture.Cluster) (finish func() int) {
	t := c.T()
	producers := map[string]*kgo.Client{}
	for topic, options := range map[string][]kgo.Opt{"franz-go-idempotent": nil, "franz-go-plain": {kgo.DisableIdempotentWrite()}} {
		client, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.Seeds()...))...)
		fixture.Check(t, err)
		t.Cleanup(client.Close)
		producers[topic] = client
	}
	delivered := func(r *kgo.Record, err error) {
		if err != nil && t.Context().Err() == nil {
			t.Errorf("failed to send %s to %s: %v", r.Key, r.Topic, err)
		}
	}

	count, stop := 0, make(chan struct{})
	var sending sync.WaitGroup
	t.Cleanup(sending.Wait)
	sending.Go(func() {
		for tick := time.Tick(4 * time.Millisecond); ; count++ {
			select {
			case <-tick:
			case <-stop:
				return
			case <-t.Context().Done():
				return
			}
			for topic, client := range producers {
				client.Produce(t.Context(), &kgo.Record{Topic: topic, Key: fmt.Append(nil, count)}, delivered)
			}
		}
	})

	return func() int {
		close(stop)
		sending.Wait()
		for _, client := range producers {
			fixture.Check(t, client.Flush(c.Context()))
		}
		return count
	}
}

// awaitNewRecords waits until every partition has grown, so that each producer is connected to all leaders.
func awaitNewRecords(c *fixture.Cluster, topics []string) {
	first := map[string]int64{}
	real.Until(c.T(), producerPatience, "new records in every partition", func() bool {
		ends, _ := c.SharedAdmin().ListEndOffsets(c.Context(), topics...)
		grown := 0
		for _, topic := range topics {
			for index, end := range ends[topic] {
				partition := fmt.Sprint(topic, "-", index)
				earlier, known := first[partition]
				switch {
				case end.Err != nil:
				case !known:
					first[partition] = end.Offset
				case end.Offset > earlier:
					grown++
				}
			}
		}
		return grown == len(topics)*numberPartitions
	})
}

// checkNumbers is the ledger: the keys of a topic are the numbers below sent, each once.
func checkNumbers(c *fixture.Cluster, topic string, partitions int32, sent int) {
	stored := map[string]int{}
	for partition := range partitions {
		for _, record := range c.Read(topic, partition) {
			_, pair, _ := strings.Cut(record, ":")
			key, _, _ := strings.Cut(pair, "=")
			stored[key]++
		}
	}

	lost, duplicates := 0, 0
	for number := range sent {
		copies := stored[strconv.Itoa(number)]
		if copies == 0 {
			lost++
		}
		duplicates += max(copies-1, 0)
	}
	if lost > 0 || duplicates > 0 {
		c.T().Errorf("of the %d records of %s, %d are lost and %d are duplicates, want none", sent, topic, lost, duplicates)
	}
}
