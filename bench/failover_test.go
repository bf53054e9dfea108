//go:build bench

package bench

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const sessionTimeout = 6 * time.Second

// TestFailoverGaps measures how long an acks=all sender waits when the leader of
// its partition is stopped (SIGTERM) or killed, and when that leader is the
// controller too.
func TestFailoverGaps(t *testing.T) {
	session := fmt.Sprintf("zookeeper.session.timeout.ms=%d", sessionTimeout.Milliseconds())
	goals := map[string]string{"SIGTERM": "100 ms", "kill -9": "1.5 s"}
	for _, setup := range []struct {
		name   string
		server fixture.ZooKeeper
		ours   int
	}{
		{"barnabas, embedded ZooKeeper", fixture.Standalone, 3},
		{"barnabas, Apache ZooKeeper", fixture.Apache, 3},
		{"kafka 3.9.1", fixture.Apache, 0},
	} {
		c := startCluster(t, setup.server, setup.ours, session)
		spread(c, "gaps", 3)
		for _, act := range []struct {
			name   string
			signal syscall.Signal
			rounds int
		}{{"SIGTERM", syscall.SIGTERM, rounds}, {"kill -9", syscall.SIGKILL, 2}} {
			for _, who := range []string{"a leader", "the controller that leads"} {
				var gaps series
				for range act.rounds {
					gaps = append(gaps, gapOf(c, act.signal, who != "a leader"))
				}
				fmt.Printf("%-44s %-28s %s ms   goal %s\n", act.name+" of "+who, setup.name, gaps, goals[act.name])
			}
		}
		c.Kill(c.Nodes...)
	}
}

// TestMixedStopGaps measures how long an acks=all sender waits when a Barnabas
// broker that leads is stopped in a cluster with Apache Kafka, by who is the
// controller and who leads next.
func TestMixedStopGaps(t *testing.T) {
	zk := real.ZooKeeper(t)
	c := startCluster(t, fixture.ZooKeeperAt(zk), 2, fmt.Sprintf("zookeeper.session.timeout.ms=%d", sessionTimeout.Milliseconds()))
	spread(c, "gaps", 3)
	// Broker 2 leads after 1, and 3, which is Kafka, after 2.
	for _, m := range []struct {
		what             string
		controller, stop int32
	}{
		{"Kafka is the controller, Barnabas leads next", 3, 1},
		{"Kafka is the controller, Kafka leads next", 3, 2},
		{"Barnabas is the controller, Barnabas leads next", 2, 1},
		{"Barnabas is the controller, Kafka leads next", 1, 2},
		{"which is the controller, Barnabas leads next", 1, 1},
		{"which is the controller, Kafka leads next", 2, 2},
	} {
		var gaps series
		for range rounds {
			makeController(c, zk, m.controller)
			gaps = append(gaps, gapAt(c, syscall.SIGTERM, m.stop))
		}
		fmt.Printf("%-64s %s ms   goal 100 ms\n", "SIGTERM of ours, "+m.what, gaps)
	}
	c.Kill(c.Nodes...)
}

// makeController has the brokers elect a controller until it is the one.
func makeController(c *fixture.Cluster, connect string, id int32) {
	c.T().Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	zk, err := zookeeper.New(zookeeper.Options{Connect: connect, SessionTimeout: 20 * time.Second})
	if err != nil {
		c.T().Fatal(err)
	}
	if err := zk.Start(ctx); err != nil {
		c.T().Fatal(err)
	}
	defer zk.Close()
	real.Until(c.T(), 2*time.Minute, fmt.Sprintf("broker %d is the controller", id), func() bool {
		data, _, err := zk.Get(ctx, znode.ControllerPath)
		now, bad := znode.DecodeController(data)
		if err == nil && bad == nil && now.BrokerID == id {
			return true
		}
		_ = zk.Delete(ctx, znode.ControllerPath, zookeeper.AnyVersion) // or somebody is elected just now
		return false
	})
	settle(c, "gaps", 3)
}

// gapOf ends one broker under load and starts it again.
func gapOf(c *fixture.Cluster, signal syscall.Signal, controller bool) float64 {
	c.T().Helper()
	target := controllerOf(c)
	if !controller {
		target = target%3 + 1
	}
	return gapAt(c, signal, target)
}

func gapAt(c *fixture.Cluster, signal syscall.Signal, target int32) float64 {
	c.T().Helper()
	s := startSender(c, "gaps", target-1)
	s.more(200)
	began, m := time.Now(), c.Node(int(target))
	m.Signal(signal)
	<-m.Done()
	s.more(200)
	gap := s.gap(began)
	c.Launch(m)
	settle(c, "gaps", 3)
	return float64(gap.Microseconds()) / 1000
}

// eachFault runs a subtest for each system and fault, on a cluster of its own.
func eachFault(t *testing.T, run func(t *testing.T, d *deployment, fault string)) {
	for _, s := range systems {
		for _, fault := range faults {
			t.Run(s.name+"/"+fault, func(t *testing.T) { run(t, deploy(t, s, fault == "network"), fault) })
		}
	}
}

// setting returns a number from the environment, for shorter runs.
func setting(name string, fallback int) int {
	n, _ := strconv.Atoi(os.Getenv(name))
	return cmp.Or(n, fallback)
}

// TestFailoverTimes measures, with default settings and each broker as the victim,
// how long it takes until every partition accepts acks=all again.
func TestFailoverTimes(t *testing.T) {
	eachFault(t, func(_ *testing.T, d *deployment, fault string) { d.reportFailover(fault, 3) })
}

// TestFailoverOfManyPartitions is TestFailoverTimes for kill -9 and 10,000 partitions.
func TestFailoverOfManyPartitions(t *testing.T) {
	for _, s := range systems {
		t.Run(s.name, func(t *testing.T) {
			deploy(t, s, false).reportFailover("kill", setting("BARNABAS_BENCH_PARTITIONS", 10_000))
		})
	}
}

func (d *deployment) reportFailover(fault string, partitions int) {
	const perTopic = 2500 // Kafka 4 creates fewer than 10,000 partitions in one request
	topics := map[string]int{}
	for left := partitions; left > 0; left -= perTopic {
		topic := fmt.Sprint("times", len(topics))
		topics[topic] = min(left, perTopic)
		spread(d.Cluster, topic, topics[topic])
		awaitWrites(d.Cluster, topic, topics[topic], -1) // the first write creates a log's files
	}
	var times series
	for victim := int32(1); victim <= 3; victim++ {
		began := time.Now()
		heal := d.inject(fault, victim)
		for topic, n := range topics {
			awaitWrites(d.Cluster, topic, n, victim)
		}
		times = append(times, float64(time.Since(began).Milliseconds()))
		heal()
		for topic, n := range topics {
			settle(d.Cluster, topic, n)
		}
	}
	fmt.Printf("%-20s %-8s %6d partitions  %s ms\n", d.name, fault, partitions, times)
}

// awaitWrites returns once each partition has acknowledged a record without the victim.
func awaitWrites(c *fixture.Cluster, topic string, partitions int, victim int32) {
	pending := map[int32]bool{}
	for p := range int32(partitions) {
		pending[p] = true
	}
	for began, pause := time.Now(), time.Tick(10*time.Millisecond); len(pending) > 0; <-pause {
		if time.Since(began) > 2*time.Minute {
			c.T().Fatalf("%d partitions have not recovered", len(pending))
		}
		for _, n := range c.Nodes {
			id := int32(n.ID)
			if id != victim {
				offer(c, id, topic, pending)
			}
		}
	}
}

// TestFailoverSeenByProducers measures the longest wait of producers with default
// settings whose leader fails.
func TestFailoverSeenByProducers(t *testing.T) {
	eachFault(t, func(t *testing.T, d *deployment, fault string) {
		spread(d.Cluster, "seen", 3)
		victim := controllerOf(d.Cluster)%3 + 1
		args := []string{strings.Join(d.Seeds(), ","), "seen", fmt.Sprint(victim - 1)}
		producers := map[string]func() []int64{
			"Java":       printedAcks(real.Start(t, "Java", real.Java(t, "4.4.0", "testdata/AckTimes.java", args...))),
			"librdkafka": printedAcks(real.Start(t, "librdkafka", real.Python(t, "testdata/ack_times.py", args...))),
			"franz-go":   produceSteadily(d.Cluster, "seen", victim-1),
		}
		awaitAcks := func() {
			for name, acks := range producers {
				want := len(acks()) + 20
				real.Until(t, 5*time.Minute, name+" gets acknowledgements", func() bool { return len(acks()) >= want })
			}
		}
		awaitAcks()
		began := time.Now().UnixMilli()
		d.inject(fault, victim)
		awaitAcks()
		for _, name := range slices.Sorted(maps.Keys(producers)) {
			fmt.Printf("%-20s %-8s %-12s %d ms\n", d.name, fault, name, longestGap(producers[name](), began))
		}
	})
}

// printedAcks returns a function that lists the times that a producer has printed.
func printedAcks(p *real.Process) func() []int64 {
	line := regexp.MustCompile(`(?m)^ack (\d+)\n`)
	return func() (times []int64) {
		for _, match := range line.FindAllStringSubmatch(p.Output(), -1) {
			ms, _ := strconv.ParseInt(match[1], 10, 64)
			times = append(times, ms)
		}
		return times
	}
}

// produceSteadily sends records in turn until the test ends. The function that it
// returns lists the times of their acknowledgements.
func produceSteadily(c *fixture.Cluster, topic string, partition int32) func() []int64 {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		c.T().Fatal(err)
	}
	c.T().Cleanup(client.Close)
	var mu sync.Mutex
	var times []int64
	go func() {
		for ctx, pause := c.T().Context(), time.Tick(20*time.Millisecond); ctx.Err() == nil; <-pause {
			if client.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: partition, Value: make([]byte, 100)}).FirstErr() == nil {
				mu.Lock()
				times = append(times, time.Now().UnixMilli())
				mu.Unlock()
			}
		}
	}()
	return func() []int64 {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(times)
	}
}

func longestGap(times []int64, since int64) (longest int64) {
	for i := 1; i < len(times); i++ {
		if times[i] >= since {
			longest = max(longest, times[i]-times[i-1])
		}
	}
	return longest
}

// TestFalseFailovers counts the leader changes of healthy brokers: on a machine that
// it saturates, under whatever else runs on the machine, and with a pause of 2 s
// for each broker in turn.
func TestFalseFailovers(t *testing.T) {
	for _, s := range systems[:2] {
		for _, condition := range []string{"saturated", "ambient", "paused"} {
			t.Run(s.name+"/"+condition, func(t *testing.T) {
				d := deploy(t, s, false)
				spread(d.Cluster, "steady", 3)
				before := leaderEpochs(d.Cluster, "steady")
				var producers []func() []int64
				for p := range int32(3) {
					producers = append(producers, produceSteadily(d.Cluster, "steady", p))
				}
				length := time.Duration(setting("BARNABAS_BENCH_SECONDS", 600)) * time.Second
				switch condition {
				case "saturated":
					saturate(t, length)
				case "ambient":
					<-time.After(length)
				case "paused":
					for victim := int32(1); victim <= 3; victim++ {
						resume := d.inject("stop", victim)
						<-time.After(2 * time.Second)
						resume()
						<-time.After(3 * time.Second)
					}
				}
				var suspicions int
				var longest int64
				for _, m := range d.Nodes {
					suspicions += strings.Count(m.Output(), "broker is suspect")
					longest = max(longest, longestGap(producers[m.ID-1](), 0))
				}
				fmt.Printf("%-20s %-10s %d new leader epochs, %d suspicions, longest wait %d ms\n",
					d.name, condition, leaderEpochs(d.Cluster, "steady")-before, suspicions, longest)
			})
		}
	}
}

// leaderEpochs returns the sum of a topic's leader epochs.
func leaderEpochs(c *fixture.Cluster, topic string) (sum int32) {
	m, err := c.SharedAdmin().Metadata(c.T().Context(), topic)
	if err != nil {
		c.T().Fatal(err)
	}
	for _, p := range m.Topics[topic].Partitions {
		sum += p.LeaderEpoch
	}
	return sum
}

// saturate runs four busy processes per core, and four writers that fsync, for a time.
func saturate(t *testing.T, length time.Duration) {
	for range 4 * runtime.NumCPU() {
		defer real.Start(t, "busy loop", exec.Command("sh", "-c", "while :; do :; done")).Kill()
	}
	var writers sync.WaitGroup
	end, block := time.Now().Add(length), make([]byte, 64<<20)
	for range 4 {
		f, err := os.Create(filepath.Join(t.TempDir(), "load"))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		writers.Go(func() {
			for time.Now().Before(end) {
				_, err := f.WriteAt(block, 0)
				if err = cmp.Or(err, f.Sync()); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	writers.Wait()
}

// TestFailureDetectionIdleCPU measures the CPU of idle brokers that probe each other.
func TestFailureDetectionIdleCPU(t *testing.T) {
	for _, s := range systems {
		t.Run(s.name, func(t *testing.T) {
			d := deploy(t, s, false)
			spread(d.Cluster, "idle", 3)
			seconds := setting("BARNABAS_BENCH_SECONDS", 60)
			var percent series
			for id := int32(1); id <= 3; id++ {
				percent = append(percent, cpuSeconds(d.Node(int(id)).PID()))
			}
			<-time.After(time.Duration(seconds) * time.Second)
			for i, before := range percent {
				percent[i] = 100 * (cpuSeconds(d.Node(i+1).PID()) - before) / float64(seconds)
			}
			fmt.Printf("%-20s idle  %s %% of a core\n", d.name, percent)
		})
	}
}

// offer sends a record for each pending partition to one broker, whether it leads
// them or not, so that no client's metadata refresh is measured. It removes the
// partitions that were acknowledged.
func offer(c *fixture.Cluster, id int32, topic string, pending map[int32]bool) {
	r := kmsg.NewPtrProduceRequest()
	r.Version, r.Acks, r.TimeoutMillis = 10, -1, int32(50+len(pending)/10)
	r.Topics = []kmsg.ProduceRequestTopic{{Topic: topic}}
	for p := range pending {
		r.Topics[0].Partitions = append(r.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batchOf(100)})
	}
	conn := dial(c, id, time.Minute)
	defer conn.close()
	if conn == nil || len(pending) == 0 {
		return
	}
	response, err := conn.do(r)
	if err != nil {
		return
	}
	for _, t := range response.(*kmsg.ProduceResponse).Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				delete(pending, p.Partition)
			}
		}
	}
}
