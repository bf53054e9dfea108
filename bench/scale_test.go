//go:build bench

package bench

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

const (
	scaleTimeout     = 10 * time.Minute
	topicsPerRequest = 100
)

// cpuTime reads a process's CPU clock, which unlike /proc has nanosecond resolution.
func cpuTime(t testing.TB, pid int) time.Duration {
	t.Helper()
	var ts unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|2), &ts); err != nil { // as clock_getcpuclockid(3) on Linux
		t.Fatal(err)
	}
	return time.Duration(ts.Nano())
}

func pause(d time.Duration) { <-time.After(d) }

func topicNames(prefix string, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("%s-%06d", prefix, i)
	}
	return names
}

// requestAt sends one request to a broker. The admin client would add Metadata
// requests of its own to the measurement.
func requestAt(c *fixture.Cluster, id int32, r kmsg.Request) (kmsg.Response, error) {
	conn := dial(c, id, scaleTimeout)
	if conn == nil {
		return nil, fmt.Errorf("broker %d is not listening", id)
	}
	defer conn.close()
	return conn.do(r)
}

// createTopics creates topics with a replica on every broker.
func createTopics(c *fixture.Cluster, controller int32, names []string, partitions int32) {
	c.T().Helper()
	createReplicated(c, controller, names, partitions, int16(len(c.Nodes)))
}

func createReplicated(c *fixture.Cluster, controller int32, names []string, partitions int32, replicas int16) {
	c.T().Helper()
	for chunk := range slices.Chunk(names, topicsPerRequest) {
		r := &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: int32(scaleTimeout.Milliseconds())}
		for _, name := range chunk {
			r.Topics = append(r.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: replicas})
		}
		response, err := requestAt(c, controller, r)
		if err != nil {
			c.T().Fatal(err)
		}
		for _, topic := range response.(*kmsg.CreateTopicsResponse).Topics {
			if topic.ErrorCode != 0 {
				c.T().Fatalf("code of creating topic %s = %v, want NONE", topic.Topic, wire.Code(topic.ErrorCode))
			}
		}
	}
}

func removeTopic(c *fixture.Cluster, controller int32, name string) {
	c.T().Helper()
	response, err := requestAt(c, controller, &kmsg.DeleteTopicsRequest{Version: 3, TopicNames: []string{name}, TimeoutMillis: 60_000})
	if err != nil || response.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode != 0 {
		c.T().Fatalf("deleting topic %s = %+v, %v; want no error", name, response, err)
	}
}

// untilISR waits until these brokers all report a leader and themselves as the
// ISR of every partition. It polls few topics at a time, so that the cost of a
// poll does not depend on the size of the cluster.
func untilISR(c *fixture.Cluster, names []string, brokers ...int32) {
	c.T().Helper()
	for _, id := range brokers {
		for chunk := range slices.Chunk(names, 10) {
			r := &kmsg.MetadataRequest{Version: 8}
			for _, name := range chunk {
				r.Topics = append(r.Topics, kmsg.MetadataRequestTopic{Topic: &name})
			}
			pending := func(t kmsg.MetadataResponseTopic) bool {
				return t.ErrorCode != 0 || slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
					return len(p.ISR) != len(brokers) || !slices.Contains(brokers, p.Leader)
				})
			}
			real.Until(c.T(), scaleTimeout, fmt.Sprintf("ISR %v from %s on, at broker %d", brokers, chunk[0], id), func() bool {
				response, err := requestAt(c, id, r)
				if err == nil && !slices.ContainsFunc(response.(*kmsg.MetadataResponse).Topics, pending) {
					return true
				}
				pause(100 * time.Millisecond)
				return false
			})
		}
	}
}

// untilReplicating creates a topic and waits for acks=all from each broker, which
// queues behind whatever the controller and the fetchers still have to do.
func untilReplicating(c *fixture.Cluster, topic string) {
	c.T().Helper()
	spread(c, topic, 3)
	for partition := range int32(3) {
		s := startSender(c, topic, partition)
		s.more(2)
		s.gap(time.Now())
	}
}

// reelect deletes /controller and waits for the next controller epoch.
func reelect(c *fixture.Cluster, connect string) {
	c.T().Helper()
	ctx := c.T().Context()
	zk, err := zookeeper.New(zookeeper.Options{Connect: connect, SessionTimeout: 20 * time.Second})
	if err != nil {
		c.T().Fatal(err)
	}
	if err := zk.Start(ctx); err != nil {
		c.T().Fatal(err)
	}
	defer zk.Close()
	epoch := func() string {
		data, _, err := zk.Get(ctx, znode.ControllerEpochPath)
		if err != nil {
			c.T().Fatal(err)
		}
		return string(data)
	}
	before := epoch()
	if err := zk.Delete(ctx, znode.ControllerPath, zookeeper.AnyVersion); err != nil {
		c.T().Fatal(err)
	}
	real.Until(c.T(), scaleTimeout, "a new controller epoch", func() bool { return epoch() != before })
}

type phaseCost struct {
	name string
	cpu  time.Duration
}

// TestScalePartitions compares the CPU time of three brokers and their ZooKeeper
// at 10,000 and 100,000 partitions, with RF 3 and ten partitions per topic.
// BARNABAS_BENCH_SCALE changes the larger size.
func TestScalePartitions(t *testing.T) {
	large := sizeFrom(t, "BARNABAS_BENCH_SCALE", 100_000)

	// No subtests: ext4 creates files slowly after many were deleted.
	before, after := partitionCosts(t, large/10), partitionCosts(t, large)
	for i, cost := range after {
		fmt.Printf("%-36s CPU ratio %5.1f   goal 12\n", cost.name, cost.cpu.Seconds()/before[i].cpu.Seconds())
	}
}

func partitionCosts(t *testing.T, partitions int) (costs []phaseCost) {
	t.Setenv("GOGC", "") // or the brokers would not pace their collections
	zk := real.StartKeeper(t)
	defer zk.Kill()
	// The timeouts are long so that a busy machine adds no failovers of its own.
	c := startCluster(t, fixture.ZooKeeperAt(zk.Addr), "auto.leader.rebalance.enable=false",
		"broker.failure.detection.ms=30000", "zookeeper.session.timeout.ms=40000")
	defer c.Kill(c.Nodes...)
	untilReplicating(c, "warm-up")
	used := func() time.Duration {
		total := usedBy(t, unix.RUSAGE_CHILDREN) + cpuTime(t, zk.PID()) // the former has brokers that have exited
		for _, m := range c.Nodes {
			total += cpuTime(t, m.PID())
		}
		return total
	}
	peak := 0.0 // of any broker so far
	phase := func(name string, run func()) {
		began, before := time.Now(), used()
		run()
		untilReplicating(c, fmt.Sprintf("probe-%d", len(costs)))
		cpu, memory := used()-before, 0.0
		for _, m := range c.Nodes {
			memory = max(memory, residentMB(m.PID()))
			peak = max(peak, peakResidentMB(m.PID()))
		}
		costs = append(costs, phaseCost{name, cpu})
		fmt.Printf("%6d partitions: %-36s CPU %6.2f s   elapsed %6.2f s   largest broker %4.0f MB   peak %4.0f MB\n",
			partitions, name, cpu.Seconds(), time.Since(began).Seconds(), memory, peak)
	}
	topics := topicNames("scale", partitions/10)
	restart := func(id int32, signal syscall.Signal) {
		m := c.Node(int(id))
		m.Signal(signal)
		if code := m.Wait(scaleTimeout); signal == syscall.SIGTERM && code != 0 {
			t.Fatalf("broker %d exited with status %d", id, code)
		}
		if signal == syscall.SIGTERM {
			untilISR(c, topics, id%3+1, (id+1)%3+1)
		}
		c.Launch(m)
		untilISR(c, topics, id, id%3+1, (id+1)%3+1)
	}
	phase("create", func() {
		createTopics(c, controllerOf(c), topics, 10)
		untilISR(c, topics, 1, 2, 3)
	})
	written := topics[:len(topics)/10]
	appendOne(c, written, 0)
	phase("idle for 10 s", func() { pause(10 * time.Second) })
	phase("controller failover", func() { reelect(c, zk.Addr) })
	phase("clean restart of a broker", func() { restart(controllerOf(c)%3+1, syscall.SIGTERM) })
	phase("kill -9 and restart of controller", func() { restart(controllerOf(c), syscall.SIGKILL) })
	appendOne(c, written, 1)
	phase("idle for 15 s more", func() { pause(15 * time.Second) })
	return costs
}

// appendOne writes a record to partition 0 of each topic and checks its offset.
func appendOne(c *fixture.Cluster, topics []string, offset int64) {
	c.T().Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(scaleTimeout))
	if err != nil {
		c.T().Fatal(err)
	}
	defer client.Close()
	var records []*kgo.Record
	for _, topic := range topics {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte("value")})
	}
	for _, r := range client.ProduceSync(c.T().Context(), records...) {
		if r.Err != nil || r.Record.Offset != offset {
			c.T().Fatalf("%s: offset %d, expected %d: %v", r.Record.Topic, r.Record.Offset, offset, r.Err)
		}
	}
}

// TestScaleTopics compares the CPU time to create or delete one topic on a broker
// with 2,000 and with 20,000 topics. The pause after each request counts, so
// deferred work is included; so is background work, which the idle row shows.
func TestScaleTopics(t *testing.T) {
	var brokers [2]*fixture.Cluster
	for i, topics := range []int{2_000, 20_000} {
		brokers[i] = fixture.Single(t)
		createTopics(brokers[i], 1, topicNames("scale", topics), 2)
	}
	pause(15 * time.Second)
	for _, pace := range []struct {
		pause time.Duration
		count int
	}{{15 * time.Second, 3}, {200 * time.Millisecond, 50}, {0, 300}} {
		for _, op := range []struct {
			name string
			run  func(c *fixture.Cluster, topic string)
		}{
			{"idle", func(*fixture.Cluster, string) {}},
			{"create", func(c *fixture.Cluster, topic string) { createTopics(c, 1, []string{topic}, 2) }},
			{"delete", func(c *fixture.Cluster, topic string) { removeTopic(c, 1, topic) }},
		} {
			if op.name == "idle" && pace.pause == 0 {
				continue
			}
			used := func(i int) float64 {
				return cpuTime(t, brokers[i].Node(1).PID()).Seconds() * 1000 / float64(pace.count)
			}
			small, large := used(0), used(1)
			for _, topic := range topicNames(pace.pause.String(), pace.count) {
				op.run(brokers[0], topic)
				op.run(brokers[1], topic)
				pause(pace.pause)
			}
			small, large = used(0)-small, used(1)-large
			fmt.Printf("%-6s then %-5v pause   CPU %7.2f ms at 2,000 topics   %7.2f ms at 20,000   ratio %4.1f\n", op.name, pace.pause, small, large, large/small)
		}
	}
}
