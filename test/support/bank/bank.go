package bank

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Cluster says how to reach a cluster.
type Cluster struct {
	Bootstrap string // host:port, separated by commas
	// Registries are the host:port of its schema registries. Without one, schemas are not checked.
	Registries []string
	// Dial opens the connections to brokers and registries. nil means TCP.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Options are the arguments of New. The zero value is a light load on three brokers.
type Options struct {
	Name       string // begins the names of the topics, groups and transactional ids; "bank"
	Partitions int    // of each topic; 2
	Replicas   int    // 3
	// Configs are set on each topic, and replace those that the bank chooses.
	Configs map[string]string

	Rate int // transfers a second; 20
	// Interval separates the feeder's batches; 250 ms. The CPU time follows it, and hardly the rate.
	Interval time.Duration
	// Protocol is the transaction protocol, 1 or 2 (KIP-890). With 0, the branches alternate.
	Protocol int
	NoQueue  bool // leaves out the share group
	Sink     bool // adds the two-phase sink, which cannot move to another cluster

	// Patience bounds each wait for the cluster; 2 minutes.
	Patience time.Duration
	// Logf, optional, gets the jobs' errors and transactions from several goroutines.
	Logf func(format string, args ...any)
}

// Job is a part of the application.
type Job string

// The jobs. The checker appears in a finding if it cannot read the cluster.
const (
	Feeder   Job = "feeder"
	Teller   Job = "teller"
	Notifier Job = "notifier"
	Reviewer Job = "reviewer"
	Sink     Job = "sink"
	Checker  Job = "checker"
)

// Topic is the last part of a topic's name.
type Topic string

// The topics.
const (
	Transfers  Topic = "transfers"  // the input
	Entries    Topic = "entries"    // the teller's output
	Balances   Topic = "balances"   // the teller's state, compacted
	Receipts   Topic = "receipts"   // the notifier's output
	Reviews    Topic = "reviews"    // the reviewer's output
	Statements Topic = "statements" // the sink's output
)

// Bank is the application, with its memory of all runs.
type Bank struct {
	o       Options
	journal *journal

	// These have an element for each branch, which belongs to its running sink or teller.
	sinks          []sinkState
	mayFenceItself []bool // an InitProducerId of the teller got no response, and may still be executed
}

// New returns a bank that has done nothing yet.
func New(o Options) *Bank {
	o.Name = cmp.Or(o.Name, "bank")
	o.Partitions = cmp.Or(o.Partitions, 2)
	o.Replicas = cmp.Or(o.Replicas, 3)
	o.Rate = cmp.Or(o.Rate, 20)
	o.Interval = cmp.Or(o.Interval, 250*time.Millisecond)
	o.Patience = cmp.Or(o.Patience, 2*time.Minute)
	if o.Logf == nil {
		o.Logf = func(string, ...any) {}
	}
	return &Bank{
		o:              o,
		journal:        newJournal(),
		sinks:          make([]sinkState, o.Partitions),
		mayFenceItself: make([]bool, o.Partitions),
	}
}

// Topic returns a topic's full name, such as bank-transfers.
func (b *Bank) Topic(t Topic) string { return b.o.Name + "-" + string(t) }

// Group returns the id of a job's group, such as bank-teller.
func (b *Bank) Group(j Job) string { return b.o.Name + "-" + string(j) }

func (b *Bank) partition(t Topic, branch int) wire.TopicPartition {
	return wire.TopicPartition{Topic: b.Topic(t), Partition: int32(branch)}
}

// readers returns the jobs that read the transfers.
func (b *Bank) readers() []Job {
	if b.o.NoQueue {
		return []Job{Teller, Notifier}
	}
	return []Job{Teller, Notifier, Reviewer}
}

// Create creates the topics that are missing, and makes the share group start at the first record.
func (b *Bank) Create(ctx context.Context, cluster Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, b.o.Patience)
	defer cancel()
	c := newClient(ctx, cluster, b.o.Name+"-setup", func(error) {})
	defer c.close()
	topics := []Topic{Transfers, Entries, Balances, Receipts, Reviews}
	if b.o.Sink {
		topics = append(topics, Statements)
	}
	for _, topic := range topics {
		if err := c.retry(func() error { return b.createTopic(c, topic) }); err != nil {
			return fmt.Errorf("creating %s: %w", b.Topic(topic), err)
		}
	}
	if b.o.NoQueue {
		return nil
	}
	if err := c.retry(func() error { return b.configureQueue(c) }); err != nil {
		return fmt.Errorf("configuring %s: %w", b.Group(Reviewer), err)
	}
	return nil
}

func (b *Bank) createTopic(c *client, topic Topic) error {
	configs := map[string]string{"retention.ms": "-1"}
	if topic == Balances { // so that the cleaner runs within a test
		configs["cleanup.policy"] = "compact"
		configs["segment.ms"] = "5000"
		configs["min.cleanable.dirty.ratio"] = "0.01"
	}
	maps.Copy(configs, b.o.Configs)
	wanted := kmsg.CreateTopicsRequestTopic{
		Topic: b.Topic(topic), NumPartitions: int32(b.o.Partitions), ReplicationFactor: int16(b.o.Replicas),
	}
	for name, value := range configs {
		wanted.Configs = append(wanted.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	request := &kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: brokerTimeoutMillis}
	request.Topics = append(request.Topics, wanted)
	response, err := toController[*kmsg.CreateTopicsResponse](c, request)
	if err != nil {
		return err
	}
	err = codeErr(response.Topics[0].ErrorCode)
	switch {
	case errors.Is(err, wire.TopicAlreadyExists):
		return nil
	case errors.Is(err, wire.InvalidReplicationFactor):
		return fmt.Errorf("%w: not all brokers have registered", errNotYet)
	}
	return err
}

func (b *Bank) configureQueue(c *client) error {
	group := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: b.Group(Reviewer),
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")},
			// The reviewer rejects nothing, and only faults repeat a delivery. They must not use up the limit.
			{Name: "share.delivery.count.limit", Value: new("10")},
			{Name: "share.redelivery.backoff.max.ms", Value: new("500")},
		},
	}
	request := &kmsg.IncrementalAlterConfigsRequest{Version: 1}
	request.Resources = append(request.Resources, group)
	response, err := toController[*kmsg.IncrementalAlterConfigsResponse](c, request)
	if err != nil {
		return err
	}
	return codeErr(response.Resources[0].ErrorCode)
}
