package simulation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"sync"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// wrongVerdict is the invariant of TestSchemaValidation.
const wrongVerdict = "verdict"

// Each of these topics has the level of its name, one partition and the replicas 1, 2 and 3.
var validatingTopics = []string{config.LevelID, config.LevelPayload, config.LevelJSON}

// validationFaults lose nothing that a disk holds, so that _schemas may have a single replica.
var validationFaults = []string{"kill", "restart", "partition", "connection-reset", "pause", "session-expiry", "lost-response", "stale-reads"}

// TestSchemaValidation has producers register and delete schemas, and use them at once, while brokers fail.
//
//race:both divides its variants
func TestSchemaValidation(t *testing.T) {
	s := readSettings(t)
	s.simulate = simulateValidation
	if os.Getenv("BARNABAS_SIMULATION_FAULTS") == "" {
		s.faults = faultsNamed(validationFaults)
	}
	runSeeds(t, s)
}

func simulateValidation(seed uint64, allowed []fault, h *history, totals *totals) {
	ctx, cancel := context.WithCancel(context.Background())
	rng := newRandom(seed)
	h.start = time.Now()
	w := &world{
		ctx: ctx, history: h, totals: totals, ledger: newLedger(),
		changes: make(chan struct{}), tree: &tree{nodes: map[string]*jute.GetDataResponse{}},
	}
	defer w.running.Wait()
	defer cancel()

	// With the highest latency, confirming a copy of _schemas takes longer than a request waits for it.
	latencies := []time.Duration{time.Millisecond, 5 * time.Millisecond, 20 * time.Millisecond, 20 * time.Millisecond, 200 * time.Millisecond}
	w.net = newNetwork(rng.fork(), latencies[seed%uint64(len(latencies))])
	w.wakeClients()
	for range 1 + rng.IntN(4) {
		w.faults = append(w.faults, pick(rng, allowed...))
	}
	if seed%2 == 0 {
		w.faults = append(w.faults, faultsNamed([]string{"pause"})...)
	}
	w.zk = startEnsemble(w)
	w.startValidatingBrokers()

	c := w.newClient(ctx, "check", rng.fork())
	defer c.close()
	replicas := pick(rng, []int32{4}, []int32{4, 3}, []int32{1, 2, 3}, []int32{4, 1, 2})
	h.add("setup", "latency up to %v, %s on %v", w.net.latency, wire.SchemasTopic, replicas)
	if !c.eventually(c.healthy) || !c.eventually(func() error { return c.createValidatingTopics(replicas) }) {
		return
	}

	book := &schemaBook{}
	checker := newValidatedProducer(c, book, false)
	if !checker.setUpRegistry() {
		return
	}
	w.runValidatedProducers(book, rng)
	if c.eventually(c.healthy) {
		checker.checkDeletionsApply()
		for _, topic := range validatingTopics {
			c.eventually(func() error { return book.checkLog(c, topic) })
		}
	}
}

// startValidatingBrokers starts four, of which the first two serve the registry.
func (w *world) startValidatingBrokers() {
	for h := host(1); h <= 4; h++ {
		properties := maps.Clone(brokerProperties)
		properties[config.SchemaValidationKey] = "true"
		properties["replica.lag.time.max.ms"] = "4000"
		if h <= 2 {
			properties["schema.registry.listen"] = h.addr(8081).String()
		}
		w.machines = append(w.machines, newMachine(w, h, []string{"/data/a"}, properties))
	}

	for _, m := range w.machines {
		w.running.Go(m.supervise)
		wait(w.ctx, time.Millisecond)
	}
}

func (c *client) createValidatingTopics(ofSchemas []int32) error {
	create := func(name string, replicas []int32, configs map[string]string) error {
		if c.w.tree.node(znode.TopicPath(name)) != nil {
			return nil
		}

		topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
		topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
		for key, value := range configs {
			topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
		}
		request := &kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
		code := func(r *kmsg.CreateTopicsResponse) int16 { return r.Topics[0].ErrorCode }
		return administer(c, c.w.tree.controller(), "create "+name, request, code).Err()
	}

	err := create(wire.SchemasTopic, ofSchemas, map[string]string{"cleanup.policy": "compact", "min.insync.replicas": "1"})
	for i, name := range validatingTopics {
		replicas := []int32{int32(i + 1), int32((i+1)%3 + 1), int32((i+2)%3 + 1)}
		configs := map[string]string{config.ValidateValuesKey: "true", config.ValidationLevelKey: name, "retention.ms": "-1"}
		err = errors.Join(err, create(name, replicas, configs))
	}
	if err == nil && c.initProducer(&c.name) == nil {
		return errors.New("the internal topics are not available")
	}
	return err
}

// runValidatedProducers returns once the faults have ended and every batch has its verdict.
func (w *world) runValidatedProducers(book *schemaBook, rng *random) {
	faulty, stop := context.WithTimeout(w.ctx, rng.between(20*time.Second, 40*time.Second))
	defer stop()
	working, giveUp := context.WithCancel(w.ctx)
	defer giveUp()

	var producers, faults sync.WaitGroup
	for i := range 4 {
		p := newValidatedProducer(w.newClient(working, fmt.Sprint("producer", i), rng.fork()), book, i == 0)
		producers.Go(func() {
			defer p.close()
			for faulty.Err() == nil && p.idle(2*time.Second) {
				p.runSession()
			}
		})
	}

	injecting, aiming := rng.fork(), rng.fork()
	faults.Go(func() { w.injectFaults(faulty, injecting) })
	faults.Go(func() {
		for wait(faulty, aiming.between(5*time.Second, 30*time.Second)) {
			if leader := w.leaderOfSchemas(); leader > 0 {
				w.inject(pick(aiming, w.faults...), w.machines[leader-1], aiming.fork(), aiming.between(time.Second, 2*sessionTimeout))
			}
		}
	})
	faults.Wait()
	w.heal()

	timer := time.AfterFunc(recoveryTimeout, giveUp)
	defer timer.Stop()
	producers.Wait()
}

func (w *world) leaderOfSchemas() int32 {
	for _, p := range w.tree.partitions() {
		if p.Topic == wire.SchemasTopic {
			return p.Leader
		}
	}
	return -1
}

// schemaBook is what the producers of a seed have registered and sent. They share it.
type schemaBook struct {
	sync.Mutex
	schemas   []*bookedSchema // the Avro schemas whose registration was acknowledged
	jsonLimit int             // the highest number that the last acknowledged JSON Schema admits
	batches   []*bookedBatch  // a record's header has its batch's index plus one
	numbers   int             // that were given to schemas
}

// bookedSchema is a fixed type of some size.
type bookedSchema struct {
	topic             string
	id, version, size int
	// The times are zero until a permanent deletion is sent, and until it is acknowledged.
	deleting, deleted time.Time
}

type bookedBatch struct {
	id      int
	topic   string
	records int
	uses    []*bookedSchema
	flaw    string // why no state of the registry admits it, or empty
	request *kmsg.ProduceRequest

	verdict wire.Code // the final one; noResponse until then
	offset  int64
}

func (b *bookedBatch) String() string { return fmt.Sprintf("batch %d to %s", b.id, b.topic) }

// checkLog compares a topic with the verdicts. It also reads the records of aborted transactions.
func (book *schemaBook) checkLog(c *client, topic string) error {
	served, err := c.readAll(c.w.tree.id(wire.TopicPartition{Topic: topic}), readUncommitted)
	if err != nil {
		return err
	}

	stored, last := map[int]int{}, map[int64]int{}
	for _, e := range served.log {
		if e.marker != noMarker {
			continue
		}
		if e.id < last[e.producer] {
			c.w.history.violate(ordering, "%s has batch %d at offset %d, after batch %d of its producer", topic, e.id, e.offset, last[e.producer])
		}
		last[e.producer] = e.id
		stored[e.id]++
	}

	for _, b := range book.batches {
		switch n := stored[b.id]; {
		case b.topic != topic:
		case n > 0 && b.flaw != "":
			c.w.history.violate(wrongVerdict, "%v is stored, although %s", b, b.flaw)
		case n > 0 && b.verdict == wire.InvalidRecord:
			c.w.history.violate(wrongVerdict, "%v is stored, but its producer got %v", b, b.verdict)
		case n != b.records && (n > 0 || b.verdict == wire.None):
			c.w.history.violate(wrongVerdict, "%v has %d stored records, want %d", b, n, b.records)
		}
	}
	return nil
}
