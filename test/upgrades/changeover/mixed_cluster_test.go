//go:build interop

package changeover

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	protocolProperty = "inter.broker.protocol.version="
	// stallLimit is far above any failover, also on a busy machine. The stalls that it finds never end.
	stallLimit = 90 * time.Second
)

// mixedCluster is two Barnabas brokers and one Kafka broker, with a ledger of what they have acknowledged.
// No session expires by itself: kill ends it at once, and a broker can be frozen without consequence.
type mixedCluster struct {
	*fixture.Cluster
	t                    *testing.T
	first, second, kafka *fixture.Node // brokers 1, 2 and 3

	down   *fixture.Node         // or nil
	ledger map[string][][]string // the acknowledged values of each topic and partition
	serial int                   // makes names and values unique
}

// startMixed starts a cluster whose controller is broker 1. Barnabas has the protocol. Kafka has
// only the further properties, so its default protocol unless they set one.
func startMixed(t *testing.T, version, protocol string, kafkaProperties ...string) *mixedCluster {
	real.Jars(t, version) // a missing release ends the test before anything starts
	common := fixture.With("zookeeper.session.timeout.ms=40000", "replica.lag.time.max.ms=10000",
		"auto.leader.rebalance.enable=false", "auto.create.topics.enable=false",
		"transaction.state.log.num.partitions=3", "transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2")

	c := &mixedCluster{t: t, ledger: map[string][][]string{}}
	c.Cluster = fixture.StartOn(t, fixture.Standalone, 2, common, fixture.With(protocolProperty+protocol, real.PatientPeers))
	c.first = c.Node(1)
	c.second = c.Node(2)
	c.kafka = c.AddKafka(3, version, common, fixture.With(kafkaProperties...))
	return c
}

// defaultProtocol returns the protocol of a Kafka release whose file sets none.
func defaultProtocol(version string) string { return version[:strings.LastIndexByte(version, '.')] }

// others returns the brokers but these.
func (c *mixedCluster) others(except ...*fixture.Node) []*fixture.Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *fixture.Node) bool { return slices.Contains(except, n) })
}

func idsOf(nodes ...*fixture.Node) (ids []int32) {
	for _, n := range nodes {
		ids = append(ids, int32(n.ID))
	}
	return ids
}

func (c *mixedCluster) isController(n *fixture.Node) bool {
	current, err := znode.DecodeController(c.Znode(znode.ControllerPath))
	return err == nil && int(current.BrokerID) == n.ID
}

// makeController holds an election in which no other broker can take part.
func (c *mixedCluster) makeController(n *fixture.Node) {
	if c.isController(n) {
		return
	}
	for _, other := range c.others(n) {
		other.Freeze()
	}
	c.deleteZnode(znode.ControllerPath)
	real.Until(c.t, stallLimit, fmt.Sprint("broker ", n.ID, " is the controller"), func() bool { return c.isController(n) })
	for _, other := range c.others(n) {
		other.Thaw()
	}
}

// kill ends a broker, and removes its ephemeral znodes as the expiry of its session would.
func (c *mixedCluster) kill(n *fixture.Node) {
	c.t.Logf("killing broker %d", n.ID)
	n.Kill()
	c.down = n

	ops := []zookeeper.Op{zookeeper.DeleteOp(znode.BrokerPath(int32(n.ID)), zookeeper.AnyVersion)}
	if c.isController(n) {
		ops = append(ops, zookeeper.DeleteOp(znode.ControllerPath, zookeeper.AnyVersion))
	}
	_, err := c.Session().Multi(c.Context(), ops...)
	fixture.Check(c.t, err)
}

// revive starts the broker that is down, and waits until the cluster is whole.
func (c *mixedCluster) revive() {
	c.down.Restart(c.t)
	c.down = nil
	c.awaitWhole()
}

func (c *mixedCluster) stop(n *fixture.Node) {
	n.Stop()
	c.down = n
}

func (c *mixedCluster) createZnode(path string, data []byte) {
	_, _, err := c.Session().Create(c.Context(), path, data, zookeeper.Persistent)
	fixture.Check(c.t, err)
}

func (c *mixedCluster) deleteZnode(path string) {
	if err := c.Session().Delete(c.Context(), path, zookeeper.AnyVersion); !errors.Is(err, jute.ErrNoNode) {
		fixture.Check(c.t, err)
	}
}

func (c *mixedCluster) children(path string) []string {
	names, _, err := c.Session().Children(c.Context(), path)
	fixture.Check(c.t, err)
	return names
}

// assignments returns nothing for a topic that does not exist.
func (c *mixedCluster) assignments(topic string) map[int32]znode.Assignment {
	node, _ := znode.DecodeTopic(c.Znode(znode.TopicPath(topic)))
	return node.Partitions
}

// state returns an empty ISR for a partition that has no state yet.
func (c *mixedCluster) state(topic string, partition int32) znode.PartitionState {
	state, _ := znode.DecodePartitionState(c.Znode(znode.StatePath(topic, partition)))
	return state
}

// awaitWhole waits until no operation is pending, and every replica is in sync.
func (c *mixedCluster) awaitWhole() {
	c.t.Helper()
	c.Eventually(func() error {
		if pending := c.children(znode.DeleteTopics); len(pending) > 0 {
			return fmt.Errorf("the deletions of %v are pending, want none", pending)
		}
		for _, path := range []string{znode.ReassignPartitions, znode.PreferredElection} {
			if request := c.Znode(path); request != nil {
				return fmt.Errorf("%s = %s, want no such znode", path, request)
			}
		}
		for _, topic := range c.children(znode.Topics) {
			for partition, a := range c.assignments(topic) {
				s := c.state(topic, partition)
				if s.Leader < 0 || len(s.ISR) != len(a.Replicas) || len(a.Removing) > 0 {
					return fmt.Errorf("%s-%d has leader %d and ISR %v, want all of %+v in sync", topic, partition, s.Leader, s.ISR, a)
				}
			}
		}
		return nil
	})
}

// newTopic creates a topic whose name begins with a prefix, and writes to it.
func (c *mixedCluster) newTopic(prefix string, partitions int, replicas ...*fixture.Node) string {
	c.serial++
	topic := fmt.Sprint(prefix, "-", c.serial)
	c.create(topic, partitions, replicas...)
	return topic
}

// create gives all partitions the same replicas, and writes to each.
func (c *mixedCluster) create(topic string, partitions int, replicas ...*fixture.Node) {
	c.t.Helper()
	node := znode.Topic{Version: 1, Partitions: map[int32]znode.Assignment{}}
	for partition := range int32(partitions) {
		node.Partitions[partition] = znode.Assignment{Replicas: idsOf(replicas...)}
	}
	c.createZnode(znode.TopicPath(topic), node.Encode())
	c.ledger[topic] = make([][]string, partitions)
	c.write(topic)
}

// producer returns a client of the brokers that are up.
func (c *mixedCluster) producer(options ...kgo.Opt) *kgo.Client {
	patient := []kgo.Opt{kgo.AlwaysRetryEOF(), kgo.RequestRetries(1000), kgo.RetryTimeout(stallLimit), kgo.ProducerLinger(0),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond })}
	return c.Via(c.others(c.down)...).Client(append(patient, options...)...)
}

// write sends a record to each partition of the topics, with acks=all.
func (c *mixedCluster) write(topics ...string) {
	c.t.Helper()
	client := c.producer()
	defer client.Close()
	for _, topic := range topics {
		c.writeWith(client, topic)
	}
}

// writeWith sends a new value to each partition of a topic, and returns it.
func (c *mixedCluster) writeWith(client *kgo.Client, topic string) (value string) {
	c.t.Helper()
	c.serial++
	value = fmt.Sprintf("value-%04d", c.serial)
	partitions := c.ledger[topic]

	// An idempotent producer ignores the end of a context while a request is in flight.
	results := make(chan error, len(partitions))
	for partition := range partitions {
		partitions[partition] = append(partitions[partition], value)
		record := &kgo.Record{Topic: topic, Partition: int32(partition), Value: []byte(value)}
		client.Produce(c.Context(), record, func(_ *kgo.Record, err error) { results <- err })
	}

	stalled := time.After(stallLimit)
	for acknowledged := range partitions {
		select {
		case err := <-results:
			fixture.Check(c.t, err)
		case <-stalled:
			c.t.Fatalf("%d partitions of %s took a write within %v, want %d", acknowledged, topic, stallLimit, len(partitions))
		}
	}
	return value
}

// verify compares what a consumer reads with the ledger, and the replicas with each other.
func (c *mixedCluster) verify(topics ...string) {
	c.t.Helper()
	for _, topic := range topics {
		for partition, want := range c.ledger[topic] {
			var got []string
			for _, record := range c.Read(topic, int32(partition)) {
				_, value, _ := strings.Cut(record, "=")
				got = append(got, value)
			}
			if !slices.Equal(got, want) {
				c.t.Fatalf("%s-%d has %v, want %v", topic, partition, got, want)
			}
		}

		var dirs []string
		for _, id := range c.assignments(topic)[0].Replicas {
			dirs = append(dirs, c.Node(int(id)).Dir)
		}
		load.UntilEqual(c.t, dirs, topic, len(c.ledger[topic]))
	}
}

// awaitQuietKafka fails if Kafka keeps logging warnings or errors. It retries a failed fetch every
// second, and checks its ISRs every five.
func (c *mixedCluster) awaitQuietKafka() {
	c.t.Helper()
	period := 2 * time.Second
	if load.EveryVariant() {
		period = 6 * time.Second
	}

	seen := len(c.kafka.Output())
	last := "nothing"
	quietSince := time.Now()
	c.Eventually(func() error {
		output := c.kafka.Output()
		for line := range strings.Lines(output[seen:]) {
			if strings.Contains(line, "] WARN ") || strings.Contains(line, "] ERROR ") {
				last = line
				quietSince = time.Now()
			}
		}
		seen = len(output)
		if time.Since(quietSince) < period {
			return fmt.Errorf("want no warning from Kafka for %v, but it keeps logging, last %s", period, last)
		}
		return nil
	})
}
