//go:build interop && release

package compat

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	paymentPartitions = 3
	paymentSchema     = `{"type": "object", "required": ["amount"], "properties": {"amount": {"type": "integer"}}}`
	validateAsJSON    = " confluent.value.schema.validation=true schema.validation.level=json schema.validation.action=reject"
)

var paymentTopics = []string{"prepared", "forgotten"}

// The operator takes the steps of "Back to 0.11.0" in docs/operate/upgrade.md for the topic "prepared". For the
// topic "forgotten" and the brokers' defaults, the test expects what that page warns of.
func TestSchemaValidationLapsesInARollbackAndReturnsWithTheUpgrade(t *testing.T) {
	c := startBusyCluster(t, real.Release0_11)
	p := startPayments(c)
	for _, n := range c.Nodes {
		p.replace(n, real.Binary(t))
	}

	turnValidationOn(p)
	silenceWarnings(c)

	c.Run("configs alter --topic prepared --delete-config confluent.value.schema.validation,schema.validation.level,schema.validation.action")
	p.awaitRejections("prepared", 0)
	p.expectRejections("forgotten", paymentPartitions)
	for i, n := range c.Nodes {
		p.replace(n, c.released)
		p.expectRejections("prepared", 0)
		if i == 0 {
			c.Await("status", "topic forgotten asks for schema validation")
		}
	}
	expectValidationIgnored(p)

	for _, n := range c.Nodes {
		p.replace(n, real.Binary(t))
		p.expectRejections("prepared", 0)
	}
	p.expectRejections("forgotten", paymentPartitions)
	fixture.Lacks(t, c.Await("status", "The cluster is healthy", "Silenced by warnings.silenced: 1."), "schema-validation-off")

	// Without the property, the topic's configs only cause a warning.
	c.Run("configs alter --broker-defaults --delete-config schema.validation.enable")
	p.awaitRejections("forgotten", 0)
	c.Await("status", "topic forgotten asks for schema validation")

	p.checkLedger()
	c.checkLedger()
}

func turnValidationOn(p *payments) {
	// The files of 0.11.0's init lack the property.
	p.c.Fails("configs set --topic prepared"+validateAsJSON, "schema.validation.enable=true")
	p.c.Run("configs set --broker-defaults schema.validation.enable=true")

	for _, topic := range paymentTopics {
		p.expectRejections(topic, 0)
		p.c.Run("configs set --topic " + topic + validateAsJSON)
		p.awaitRejections(topic, paymentPartitions)
	}
}

// silenceWarnings stores a list with a code that 0.11.0 knows, and one that it does not.
func silenceWarnings(c *busyCluster) {
	c.CreateTopic("scratch", 1, "min.insync.replicas=1")
	c.Run("configs set --broker-defaults warnings.silenced=topic-low-min-isr:scratch,schema-validation-off:scratch")
	fixture.Lacks(c.t, c.Await("status", "Silenced by warnings.silenced: 1."), "topic-low-min-isr")
}

// expectValidationIgnored checks what "Going back" in docs/reference/validation.md says of 0.11.0.
func expectValidationIgnored(p *payments) {
	p.expectRejections("forgotten", 0)
	status := p.c.Await("status", "The cluster is healthy", "topic-low-min-isr")
	fixture.Lacks(p.c.t, status, "Silenced", "schema-validation-off")

	p.c.Fails("configs set --topic prepared"+validateAsJSON, "Unknown topic config name")
	for _, topic := range paymentTopics {
		p.c.Run("configs set --topic " + topic + " retention.ms=-1")
	}
}

// fate is what a producer was told of a record.
type fate string

const (
	committed fate = "committed"
	aborted   fate = "acknowledged and then aborted"
	rejected  fate = "rejected"
)

// payment identifies a record. Its value is unique.
type payment struct {
	topic     string
	partition int32
	value     string
}

// payments is a transactional producer of paymentTopics, with a ledger of all that it has sent.
type payments struct {
	c      *busyCluster
	client *kgo.Client
	sent   int
	open   []payment // acknowledged in the current transaction
	ledger map[payment]fate
}

// startPayments creates the topics and registers their schemas.
func startPayments(c *busyCluster) *payments {
	schemaFile := filepath.Join(c.t.TempDir(), "payment.json")
	must(c.t, os.WriteFile(schemaFile, []byte(paymentSchema), 0o600))
	for _, topic := range paymentTopics {
		c.CreateTopic(topic, paymentPartitions)
		c.Run("schemas register " + topic + "-value -f " + schemaFile)
	}

	client := c.Client(kgo.TransactionalID("payments"), kgo.TransactionTimeout(10*time.Minute), kgo.ProducerLinger(0))
	return &payments{c: c, client: client, ledger: map[payment]fate{}}
}

// replace restarts a node with another binary in the middle of a transaction on every partition.
func (p *payments) replace(n *fixture.Node, program string) {
	sendToAll := func() {
		for _, topic := range paymentTopics {
			for partition := range int32(paymentPartitions) {
				p.sendValid(topic, partition)
			}
		}
	}

	must(p.c.t, p.client.BeginTransaction())
	sendToAll()
	p.c.replace(n, program)
	sendToAll()
	p.end(committed)

	// While releases are mixed, the leader's release decides. The ledger holds it to either verdict.
	p.countRejections("forgotten")
}

// countRejections sends each partition a transaction of a valid record and an invalid one, and
// returns how many of the latter were rejected.
func (p *payments) countRejections(topic string) (count int) {
	for partition := range int32(paymentPartitions) {
		must(p.c.t, p.client.BeginTransaction())
		p.sendValid(topic, partition)
		if p.send(topic, partition, `"ten"`) {
			p.end(committed)
		} else {
			count++
			p.end(aborted)
		}
	}
	return count
}

func (p *payments) expectRejections(topic string, want int) {
	p.c.t.Helper()
	must(p.c.t, p.checkRejections(topic, want))
}

// awaitRejections allows for a change of configs that has yet to reach a leader.
func (p *payments) awaitRejections(topic string, want int) {
	p.c.t.Helper()
	p.c.Eventually(func() error { return p.checkRejections(topic, want) })
}

func (p *payments) checkRejections(topic string, want int) error {
	if got := p.countRejections(topic); got != want {
		return fmt.Errorf("partitions of %s that reject an invalid record = %d, want %d", topic, got, want)
	}
	return nil
}

func (p *payments) sendValid(topic string, partition int32) {
	if !p.send(topic, partition, "10") {
		p.c.t.Fatalf("%s-%d rejected a valid record, want it stored", topic, partition)
	}
}

// send produces a record in a batch of its own, and reports whether it was acknowledged.
func (p *payments) send(topic string, partition int32, amount string) bool {
	p.sent++
	record := payment{topic, partition, fmt.Sprintf(`{"number": %d, "amount": %s}`, p.sent, amount)}
	err := p.client.ProduceSync(p.c.Context(), &kgo.Record{Topic: topic, Partition: partition, Value: []byte(record.value)}).FirstErr()
	if errors.Is(err, kerr.InvalidRecord) {
		p.ledger[record] = rejected
		return false
	}

	must(p.c.t, err)
	p.open = append(p.open, record)
	return true
}

func (p *payments) end(outcome fate) {
	must(p.c.t, p.client.EndTransaction(p.c.Context(), kgo.TransactionEndTry(outcome == committed)))
	for _, record := range p.open {
		p.ledger[record] = outcome
	}
	p.open = nil
}

// checkLedger compares the ledger with the logs. It also reads the aborted records, because a
// rejected record's transaction aborts, which would hide that the record was stored.
func (p *payments) checkLedger() {
	type copies struct{ stored, visible int }
	wanted := map[fate]copies{committed: {1, 1}, aborted: {1, 0}, rejected: {0, 0}}
	stored, visible := p.read(kgo.ReadUncommitted()), p.read(kgo.ReadCommitted())

	totals := map[fate]int{}
	for record, outcome := range p.ledger {
		totals[outcome]++
		if got := (copies{stored[record], visible[record]}); got != wanted[outcome] {
			p.c.t.Errorf("copies of %v, which was %s = %+v, want %+v", record, outcome, got, wanted[outcome])
		}
	}
	for record := range stored {
		if _, wasSent := p.ledger[record]; !wasSent {
			p.c.t.Errorf("the log has %v, want only records that were sent to that partition", record)
		}
	}
	p.c.t.Logf("checked these payments: %v", totals)
}

// read counts the copies of each record, up to the ends of the logs.
func (p *payments) read(level kgo.IsolationLevel) map[payment]int {
	copies := map[payment]int{}
	for _, topic := range paymentTopics {
		for partition := range int32(paymentPartitions) {
			for _, value := range p.readPartition(topic, partition, level) {
				copies[payment{topic, partition, value}]++
			}
		}
	}
	return copies
}

func (p *payments) readPartition(topic string, partition int32, level kgo.IsolationLevel) (values []string) {
	// A commit returns before its markers are written, so the end is final only once no transaction is open.
	var end int64
	p.c.Eventually(func() (err error) {
		if _, end, err = p.c.Bounds(topic, partition); err != nil {
			return err
		}
		offsets, err := p.c.SharedAdmin().ListCommittedOffsets(p.c.Context(), topic)
		if stable := offsets[topic][partition].Offset; err != nil || stable != end {
			return fmt.Errorf("last stable offset of %s-%d = %d (error %v), want %d", topic, partition, stable, err, end)
		}
		return nil
	})

	start := map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}
	consumer := p.c.Client(kgo.ConsumePartitions(start), kgo.FetchIsolationLevel(level), kgo.KeepControlRecords())
	defer consumer.Close()

	ctx := p.c.Context()
	for next := int64(0); next < end; {
		fetches := consumer.PollFetches(ctx)
		must(p.c.t, fetches.Err())
		for _, r := range fetches.Records() {
			next = r.Offset + 1
			if !r.Attrs.IsControl() {
				values = append(values, string(r.Value))
			}
		}
	}
	return values
}
