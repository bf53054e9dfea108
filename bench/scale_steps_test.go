//go:build bench

package bench

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

// TestScaleBesideKafka takes four brokers of Barnabas, and then of Kafka 3.9.1, through the same steps.
// They have 2,000 partitions of three replicas, or BARNABAS_BENCH_KAFKA_SCALE.
func TestScaleBesideKafka(t *testing.T) {
	size := clusterSize{topics: sizeFrom(t, "BARNABAS_BENCH_KAFKA_SCALE", 2_000) / 4, partitionsPerTopic: 4, replicas: 3}
	ours := runSteps(t, system{name: "barnabas"}, size)
	theirs := runSteps(t, system{name: "kafka-3.9.1", kafka: "3.9.1"}, size)

	for i, step := range ours {
		fmt.Printf("%-50s against Kafka: elapsed %5.2f   CPU %5.2f   goal at most 1\n",
			step.name, step.elapsed.Seconds()/theirs[i].elapsed.Seconds(), step.cpu.Seconds()/theirs[i].cpu.Seconds())
	}
}

// TestScaleOneReplica takes four brokers through those steps with 40,000 and 200,000 partitions of one replica.
// BARNABAS_BENCH_ONE_REPLICA changes the larger size, of which the smaller is a fifth. The previous release
// takes them with the larger size.
func TestScaleOneReplica(t *testing.T) {
	topics := sizeFrom(t, "BARNABAS_BENCH_ONE_REPLICA", 200_000) / 20
	small := runSteps(t, system{name: "barnabas"}, clusterSize{topics: topics / 5, partitionsPerTopic: 20, replicas: 1})
	size := clusterSize{topics: topics, partitionsPerTopic: 20, replicas: 1}
	large := runSteps(t, system{name: "barnabas"}, size)
	previous := runSteps(t, system{name: "previous"}, size, fixture.OfRelease(real.PreviousRelease))

	for i, step := range large {
		fmt.Printf("%-50s against a fifth of the partitions: elapsed %5.1f   CPU %5.1f\n",
			step.name, step.elapsed.Seconds()/small[i].elapsed.Seconds(), step.cpu.Seconds()/small[i].cpu.Seconds())
	}
	for i, step := range large {
		fmt.Printf("%-50s against the previous release: elapsed %5.2f   CPU %5.2f   memory %5.2f\n", step.name,
			step.elapsed.Seconds()/previous[i].elapsed.Seconds(), step.cpu.Seconds()/previous[i].cpu.Seconds(), step.peakMB/previous[i].peakMB)
	}
}

// sizeFrom returns the number in an environment variable, or a default if it is not set.
func sizeFrom(t testing.TB, variable string, unset int) int {
	t.Helper()
	text := os.Getenv(variable)
	if text == "" {
		return unset
	}

	n, err := strconv.Atoi(text)
	if err != nil || n < 100 {
		t.Fatalf("%s=%s: expected a number of at least 100", variable, text)
	}
	return n
}

type clusterSize struct {
	topics             int
	partitionsPerTopic int32
	replicas           int16
}

type stepCost struct {
	name         string
	elapsed, cpu time.Duration
	peakMB       float64 // of the largest broker during the step
}

// runSteps starts four brokers with default settings on Apache ZooKeeper, and prints what each step costs.
// CPU time is that of the brokers and ZooKeeper together.
func runSteps(t *testing.T, s system, size clusterSize, options ...fixture.Option) (costs []stepCost) {
	t.Setenv("GOGC", "") // or the brokers would not pace their collections
	zk := real.StartZooKeeper(t, "-Xmx1G")
	defer zk.Kill()

	// An election of preferred leaders would add work at a time of its own.
	options = append(options, s.withDefaults, fixture.With("auto.leader.rebalance.enable=false"))
	c := fixture.StartOn(t, fixture.ZooKeeperAt(zk.Addr), 4, options...)
	defer c.Kill(c.Nodes...)
	untilReplicating(c, "warm-up")

	step := func(name string, run func()) {
		label := fmt.Sprintf("%-12s %6d partitions", s.name, size.topics*int(size.partitionsPerTopic))
		costs = append(costs, measureStep(c, zk, label, name, run))
	}

	topics := topicNames("scale", size.topics)
	writer := &everyPartition{c: c, topics: topics, last: map[topicPartition]int64{}}
	step("create, and write to each", func() {
		createReplicated(c, controllerOf(c), topics, size.partitionsPerTopic, size.replicas)
		writer.write()
	})
	step("write to each again", writer.write)
	step("controller failover, until a new topic replicates", func() {
		reelect(c, zk.Addr)
		untilReplicating(c, "after-failover")
	})

	stopped := c.Node(int(controllerOf(c)%4 + 1))
	step("controlled shutdown", func() {
		stopped.Signal(syscall.SIGTERM)
		stopped.Wait(scaleTimeout)
	})
	step("start, until it is in every ISR", func() {
		stopped.Restart(t)
		untilAllInSync(c, stopped, topics)
	})

	// The broker that was stopped leads nothing unless its replicas are the only ones.
	killed := c.Nodes[slices.IndexFunc(c.Nodes, func(n *fixture.Node) bool { return n != stopped && int32(n.ID) != controllerOf(c) })]
	if size.replicas == 1 {
		// After a clean shutdown a log is loaded on first use, which must not count towards the next step.
		step("write to each, which loads that broker's logs", writer.write)
		step("kill -9 and start, until each takes writes", func() {
			killed.Kill()
			killed.Restart(t)
			writer.write()
		})
	} else {
		step("kill -9, until each takes writes", func() {
			killed.Kill()
			writer.write()
		})
		// Until its session expires, a broker's registration may still make its peers do work.
		real.Until(t, scaleTimeout, "the end of its registration", func() bool { return c.Znode(znode.BrokerPath(int32(killed.ID))) == nil })
	}

	step("idle for 10 s", func() { pause(10 * time.Second) })
	return costs
}

// measureStep runs a step, and prints its cost and ZooKeeper's part in it.
func measureStep(c *fixture.Cluster, zk *real.ZooKeeperServer, label, name string, run func()) stepCost {
	t := c.T()
	for _, n := range running(c) {
		fixture.Check(t, resetPeakResident(n.PID()))
	}
	requestsBefore, transactionsBefore := real.ZooKeeperWork(t, zk.Addr)
	brokersBefore, zkBefore := clusterCPU(c), cpuTime(t, zk.PID())
	began := time.Now()

	run()

	elapsed := time.Since(began)
	zkCPU := cpuTime(t, zk.PID()) - zkBefore
	cost := stepCost{name, elapsed, clusterCPU(c) - brokersBefore + zkCPU, largestMB(c, peakResidentMB)}
	requests, transactions := real.ZooKeeperWork(t, zk.Addr)

	fmt.Printf("%s: %-50s elapsed %6.2f s   CPU %6.2f s   peak of a broker %4.0f MB   ", label, name, elapsed.Seconds(), cost.cpu.Seconds(), cost.peakMB)
	fmt.Printf("ZooKeeper: %3.0f%% of the CPU, %6d requests, %6d transactions\n",
		100*zkCPU.Seconds()/cost.cpu.Seconds(), requests-requestsBefore, transactions-transactionsBefore)
	return cost
}

// running returns the nodes whose process has not ended.
func running(c *fixture.Cluster) (nodes []*fixture.Node) {
	for _, n := range c.Nodes {
		select {
		case <-n.Done():
		default:
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// clusterCPU returns the CPU time of the running nodes, and of every process of the benchmark that has exited.
func clusterCPU(c *fixture.Cluster) time.Duration {
	total := usedBy(c.T(), unix.RUSAGE_CHILDREN)
	for _, n := range running(c) {
		total += cpuTime(c.T(), n.PID())
	}
	return total
}

// largestMB returns the most memory that a running node has by some measure.
func largestMB(c *fixture.Cluster, measure func(pid int) float64) (largest float64) {
	for _, n := range running(c) {
		largest = max(largest, measure(n.PID()))
	}
	return largest
}

// describeAt asks a broker for some topics. It returns nil unless each has partitions and no error.
func describeAt(c *fixture.Cluster, n *fixture.Node, topics []string) []kmsg.MetadataResponseTopic {
	r := &kmsg.MetadataRequest{Version: 8}
	for _, name := range topics {
		r.Topics = append(r.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := requestAt(c, int32(n.ID), r)
	if err != nil {
		return nil
	}

	described := response.(*kmsg.MetadataResponse).Topics
	if slices.ContainsFunc(described, func(t kmsg.MetadataResponseTopic) bool { return t.ErrorCode != 0 || len(t.Partitions) == 0 }) {
		return nil
	}
	return described
}

// untilAllInSync waits until a broker reports a leader and a full ISR for each partition of the topics.
// After a restart, ask the restarted broker: another may not yet have learned that it left the ISRs.
func untilAllInSync(c *fixture.Cluster, asked *fixture.Node, topics []string) {
	c.T().Helper()
	lagging := func(t kmsg.MetadataResponseTopic) bool {
		return slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Leader < 0 || len(p.ISR) < len(p.Replicas)
		})
	}

	for chunk := range slices.Chunk(topics, topicsPerRequest) {
		real.Until(c.T(), scaleTimeout, "full ISRs from "+chunk[0]+" on", func() bool {
			described := describeAt(c, asked, chunk)
			return described != nil && !slices.ContainsFunc(described, lagging)
		})
	}
}

type topicPartition struct {
	topic     string
	partition int32
}

// everyPartition writes to each partition of some topics over raw connections. A client library would
// spend more of the shared cores on that many partitions than the brokers do.
type everyPartition struct {
	c      *fixture.Cluster
	topics []string
	last   map[topicPartition]int64 // the offset of the newest acknowledged record
}

// write returns when each partition has acknowledged another record with acks=all. It fails the test if an
// offset shows that an earlier record was lost.
func (w *everyPartition) write() {
	w.c.T().Helper()
	for chunk := range slices.Chunk(w.topics, topicsPerRequest) {
		acknowledged := map[topicPartition]bool{}
		real.Until(w.c.T(), scaleTimeout, "writes from "+chunk[0]+" on", func() bool { return w.attempt(chunk, acknowledged) })
	}
}

// attempt sends a record to each partition that has not acknowledged one, and reports whether all now have.
func (w *everyPartition) attempt(topics []string, acknowledged map[topicPartition]bool) bool {
	described := describeAt(w.c, running(w.c)[0], topics)
	if described == nil {
		return false
	}

	total := 0
	payload := batchOf(100)
	byLeader := map[int32][]kmsg.ProduceRequestTopic{}
	for _, t := range described {
		total += len(t.Partitions)
		led := map[int32][]kmsg.ProduceRequestTopicPartition{}
		for _, p := range t.Partitions {
			if !acknowledged[topicPartition{*t.Topic, p.Partition}] {
				led[p.Leader] = append(led[p.Leader], kmsg.ProduceRequestTopicPartition{Partition: p.Partition, Records: payload})
			}
		}
		for leader, partitions := range led {
			byLeader[leader] = append(byLeader[leader], kmsg.ProduceRequestTopic{Topic: *t.Topic, Partitions: partitions})
		}
	}

	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		response, err := requestAt(w.c, leader, &kmsg.ProduceRequest{Version: 8, Acks: -1, TimeoutMillis: 30_000, Topics: byLeader[leader]})
		if err == nil { // otherwise the leader is dead, and the next attempt finds its successor
			w.record(response.(*kmsg.ProduceResponse), acknowledged)
		}
	}
	return len(acknowledged) == total
}

func (w *everyPartition) record(response *kmsg.ProduceResponse, acknowledged map[topicPartition]bool) {
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if wire.Code(p.ErrorCode) != wire.None {
				continue
			}

			id := topicPartition{t.Topic, p.Partition}
			if last, written := w.last[id]; written && p.BaseOffset <= last {
				w.c.T().Fatalf("%s-%d: a record got offset %d, want more than the acknowledged %d", t.Topic, p.Partition, p.BaseOffset, last)
			}
			w.last[id], acknowledged[id] = p.BaseOffset, true
		}
	}
}
