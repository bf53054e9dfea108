package controller

import (
	"context"
	"errors"
	"slices"

	"barnabas/internal/cluster/controller/core"
	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Error is a rejected controller call: a Kafka error code and the message for the
// response. It supports errors.Is(err, wire.NotController) and the like.
type Error struct {
	Code    wire.Code
	Message string
}

func (e *Error) Error() string { return e.Message }

// Unwrap returns the code.
func (e *Error) Unwrap() error { return e.Code }

var (
	errNotController = &Error{wire.NotController, "This is not the correct controller for this cluster."}
	errNoResponse    = errors.New("controller: the target returned neither a response nor an error")
)

// NewTopic is a topic to create. The caller has validated its name, configuration and
// assignment.
type NewTopic struct {
	Name       string
	ID         wire.UUID         // if zero, generated where the inter-broker protocol has ids (2.8-IV0)
	Config     map[string]string // overrides, written to /config/topics
	Assignment [][]int32         // replicas of partition 0, 1, ...; the first replica is the preferred one
}

// call submits a request to the core and waits for the result. The error is
// NOT_CONTROLLER or ctx's; the request may still take effect.
func call[T any](ctx context.Context, c *Controller, request any) (value T, err error) {
	if !c.IsActive() {
		return value, errNotController
	}
	if err := ctx.Err(); err != nil {
		return value, err
	}

	// The channel has room for the one result, so the controller never waits for a caller that has given up. It is
	// registered before the call is queued, because the result may follow at once.
	ch := make(chan any, 1)
	c.mu.Lock()
	c.mu.lastCall++
	id := c.mu.lastCall
	c.mu.waiting[id] = ch
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		delete(c.mu.waiting, id)
		c.mu.Unlock()
	}()

	if !c.push(core.Call{ID: id, Request: request}) {
		return value, errNotController
	}
	select {
	case result := <-ch:
		value, ok := result.(T)
		if !ok {
			return value, errNotController // the term ended first
		}
		return value, nil
	case <-ctx.Done():
		return value, ctx.Err()
	}
}

func (c *Controller) reply(id uint64, result any) {
	c.mu.Lock()
	ch := c.mu.waiting[id]
	delete(c.mu.waiting, id)
	c.mu.Unlock()
	if ch != nil {
		ch <- result
	}
}

// failPendingCalls releases the waiting callers after the event loop has exited.
func (c *Controller) failPendingCalls() {
	c.mu.Lock()
	waiting := c.mu.waiting
	c.mu.waiting = map[uint64]chan<- any{}
	c.mu.Unlock()
	for _, ch := range waiting {
		ch <- nil
	}
}

func rejectionError(r core.Rejection) error {
	if r.Code == wire.None {
		return nil
	}
	return &Error{r.Code, r.Message}
}

// rejections returns one error for each of n items. A non-nil err applies to all.
func rejections(list []core.Rejection, n int, err error) []error {
	errs := make([]error, n)
	for i := range errs {
		if err != nil {
			errs[i] = err
		} else {
			errs[i] = rejectionError(list[i])
		}
	}
	return errs
}

func partitionErrors(list []core.PartitionResult) []PartitionError {
	out := make([]PartitionError, len(list))
	for i, r := range list {
		out[i] = PartitionError{r.TopicPartition, rejectionError(r.Rejection)}
	}
	return out
}

// CreateTopics creates topics. One transaction per topic writes its configuration, its
// znode and, on the active controller, its partition states. It returns one error per
// topic, nil if the znodes were written; brokers learn of the topic later, through
// their metadata. TOPIC_ALREADY_EXISTS is based on the znode, not on a cache.
//
// If the term ends meanwhile, the error is NOT_CONTROLLER and the topics may exist. A
// broker that is not the active controller writes only the configuration and the topic
// znode, as Kafka does for automatic creation, so the CreateTopics API must check
// IsActive first.
func (c *Controller) CreateTopics(ctx context.Context, topics []NewTopic) []error {
	if !c.IsActive() {
		return c.createNodes(ctx, topics)
	}
	wanted := make([]core.NewTopic, len(topics))
	for i, t := range topics {
		wanted[i] = core.NewTopic(t)
	}
	list, err := call[[]core.Rejection](ctx, c, core.CreateTopics{Topics: wanted})
	return rejections(list, len(topics), err)
}

// createWindow bounds the topics that createNodes has in flight.
const createWindow = 500

// topicNodes are the two znodes of a new topic.
type topicNodes struct {
	name      string
	node      znode.Topic
	overrides []byte
}

// createNodes writes configurations and topic nodes; the active controller, which watches them, does
// the rest. The transactions are pipelined. Each has one topic, so that none fails or outgrows
// jute.maxbuffer because of another.
func (c *Controller) createNodes(ctx context.Context, topics []NewTopic) (errs []error) {
	for window := range slices.Chunk(topics, createWindow) {
		if err := ctx.Err(); err != nil {
			return append(errs, rejections(nil, len(topics)-len(errs), err)...)
		}

		nodes := make([]topicNodes, len(window))
		transactions := make([]zookeeper.Op, len(window))
		for i, t := range window {
			n := c.nodesOf(t)
			nodes[i] = n
			transactions[i] = zookeeper.MultiOp(n.createConfig(), n.createTopic())
		}

		for i, call := range c.opts.ZooKeeper.GoAll(transactions) {
			_, err := call.Wait(ctx)
			errs = append(errs, c.finishCreation(ctx, nodes[i], err))
		}
	}
	return errs
}

func (c *Controller) nodesOf(t NewTopic) topicNodes {
	n := znode.Topic{Version: 3, ID: t.ID, Partitions: map[int32]znode.Assignment{}}
	if n.ID.IsZero() && c.opts.IBP >= config.V2_8IV0 {
		n.ID = c.opts.NewTopicID()
	}
	for p, replicas := range t.Assignment {
		n.Partitions[int32(p)] = znode.Assignment{Replicas: replicas}
	}
	return topicNodes{name: t.Name, node: n, overrides: znode.EncodeConfig(t.Config)}
}

func (t topicNodes) createConfig() zookeeper.Op {
	return zookeeper.CreateOp(znode.TopicConfig(t.name).Path(), t.overrides, zookeeper.Persistent)
}

func (t topicNodes) createTopic() zookeeper.Op {
	return zookeeper.CreateOp(znode.TopicPath(t.name), t.node.Encode(), zookeeper.Persistent)
}

// finishCreation returns the result of a topic whose first transaction ended with err. It tries again
// after a connection loss, and to overwrite a leftover configuration.
func (c *Controller) finishCreation(ctx context.Context, t topicNodes, err error) error {
	zk := c.opts.ZooKeeper
	overriding := t.createConfig()
	lost := false
	for ; ; _, err = zk.Multi(ctx, overriding, t.createTopic()) {
		var multi *zookeeper.MultiError
		switch {
		case errors.Is(err, jute.ErrConnectionLoss):
			lost = true
			if err := zk.WaitConnected(ctx); err != nil {
				return err
			}
			continue
		case !errors.As(err, &multi) || multi.Err != jute.ErrNodeExists:
			return err
		case multi.Index == 0:
			overriding = zookeeper.SetOp(znode.TopicConfig(t.name).Path(), t.overrides, zookeeper.AnyVersion)
			continue
		}

		// A znode with the id that we chose is our own write, whose response was lost.
		if lost && !t.node.ID.IsZero() {
			reads, err := zk.GetMany(ctx, []string{znode.TopicPath(t.name)}, false) // it survives another loss
			if err != nil {
				return err
			}
			if have, bad := znode.DecodeTopic(reads[0].Data); bad == nil && have.ID == t.node.ID {
				return nil
			}
		}
		return &Error{wire.TopicAlreadyExists, "Topic '" + t.name + "' already exists."}
	}
}

// CreatePartitions adds partitions to a topic; added holds the replicas of each. from
// is the partition count that the caller saw. If it is stale, the error is
// INVALID_PARTITIONS.
func (c *Controller) CreatePartitions(ctx context.Context, topic string, from int, added [][]int32) error {
	r, err := call[core.Rejection](ctx, c, core.CreatePartitions{Topic: topic, From: from, Added: added})
	if err != nil {
		return err
	}
	return rejectionError(r)
}

// DeleteTopics queues topics for deletion (a node under /admin/delete_topics)
// and returns an error per topic. ids, optional, has the id that a topic must have.
// Active controller only.
func (c *Controller) DeleteTopics(ctx context.Context, topics []string, ids map[string]wire.UUID) []error {
	list, err := call[[]core.Rejection](ctx, c, core.DeleteTopics{Topics: topics, IDs: ids})
	return rejections(list, len(topics), err)
}

// ElectionType is that of ElectLeaders (KIP-460).
type ElectionType int8

// The election types.
const (
	ElectPreferred ElectionType = 0
	ElectUnclean   ElectionType = 1
)

// PartitionError is the outcome for one partition; Err is nil, or an *Error.
type PartitionError struct {
	wire.TopicPartition
	Err error
}

// ElectLeaders elects leaders of the partitions, or of all when parts is nil.
// Errors: UNKNOWN_TOPIC_OR_PARTITION, INVALID_TOPIC_EXCEPTION (queued for
// deletion), ELECTION_NOT_NEEDED, PREFERRED_LEADER_NOT_AVAILABLE,
// ELIGIBLE_LEADERS_NOT_AVAILABLE. The error is NOT_CONTROLLER.
func (c *Controller) ElectLeaders(ctx context.Context, t ElectionType, parts []wire.TopicPartition) ([]PartitionError, error) {
	list, err := call[[]core.PartitionResult](ctx, c, core.ElectLeaders{Unclean: t == ElectUnclean, Partitions: parts})
	return partitionErrors(list), err
}

// Reassignment asks for new replicas of a partition (KIP-455); nil Replicas
// cancel what is in progress.
type Reassignment struct {
	wire.TopicPartition
	Replicas []int32
	// NeedsLeader marks a planned move. Only an operator's explicit assignment may change
	// an offline partition, because that can give up the records of a dead broker.
	NeedsLeader bool
}

// Reassign starts, supersedes or cancels reassignments. Errors of a partition:
// UNKNOWN_TOPIC_OR_PARTITION, INVALID_REPLICA_ASSIGNMENT,
// NO_REASSIGNMENT_IN_PROGRESS, and with NeedsLeader LEADER_NOT_AVAILABLE.
func (c *Controller) Reassign(ctx context.Context, parts []Reassignment) ([]PartitionError, error) {
	requests := make([]core.Reassignment, len(parts))
	for i, p := range parts {
		requests[i] = core.Reassignment(p)
	}
	list, err := call[[]core.PartitionResult](ctx, c, core.Reassign{Partitions: requests})
	return partitionErrors(list), err
}

// OngoingReassignment is a reassignment in progress. Replicas holds the target
// and those being removed.
type OngoingReassignment struct {
	wire.TopicPartition
	Replicas, Adding, Removing []int32
}

// ListReassignments returns the reassignments in progress among parts (all if nil),
// ordered by topic and partition.
func (c *Controller) ListReassignments(ctx context.Context, parts []wire.TopicPartition) ([]OngoingReassignment, error) {
	list, err := call[[]core.Ongoing](ctx, c, core.ListReassignments{Partitions: parts})
	out := make([]OngoingReassignment, len(list))
	for i, o := range list {
		out[i] = OngoingReassignment(o)
	}
	return out, err
}

// ControlledShutdown moves leadership away from a broker and takes it out of
// the ISRs, and returns the partitions that it still leads. epoch is the
// broker's epoch, -1 unchecked. Errors: NOT_CONTROLLER, STALE_BROKER_EPOCH,
// BROKER_NOT_AVAILABLE.
func (c *Controller) ControlledShutdown(ctx context.Context, brokerID int32, epoch int64) ([]wire.TopicPartition, error) {
	r, err := call[core.ShutdownResult](ctx, c, core.ControlledShutdown{Broker: brokerID, Epoch: epoch})
	if err != nil {
		return nil, err
	}
	return r.Remaining, rejectionError(r.Rejection)
}

// AlterPartition handles a leader's request to change an ISR (KIP-497). The response
// has the request's version and carries any errors.
func (c *Controller) AlterPartition(ctx context.Context, req *kmsg.AlterPartitionRequest) *kmsg.AlterPartitionResponse {
	resp, err := call[*kmsg.AlterPartitionResponse](ctx, c, core.AlterPartition{Request: req})
	if err != nil {
		resp = req.ResponseKind().(*kmsg.AlterPartitionResponse)
		resp.ErrorCode = int16(wire.NotController)
	}
	return resp
}

// AllocateProducerIDs hands out a block of producer ids (KIP-730, inter-broker
// protocol version 3.0 and later): the first and how many. Errors:
// NOT_CONTROLLER, BROKER_ID_NOT_REGISTERED, STALE_BROKER_EPOCH.
func (c *Controller) AllocateProducerIDs(ctx context.Context, brokerID int32, epoch int64) (start int64, count int32, err error) {
	r, err := call[core.ProducerIDs](ctx, c, core.AllocateProducerIDs{Broker: brokerID, Epoch: epoch})
	if err != nil {
		return 0, 0, err
	}
	return r.Start, r.Count, rejectionError(r.Rejection)
}

// TopicsQueuedForDeletion returns the topics whose deletion is not complete, in
// order. Active controller only.
func (c *Controller) TopicsQueuedForDeletion(ctx context.Context) ([]string, error) {
	return call[[]string](ctx, c, core.QueuedForDeletion{})
}

// Why explains, in sentences, what blocks a topic's deletion, reassignment or leader
// election. It returns none if nothing does.
func (c *Controller) Why(ctx context.Context, topic string) ([]string, error) {
	return call[[]string](ctx, c, core.Why{Topic: topic})
}

// TopicConfigChanged reports that a topic's overrides changed. The controller attempts
// an unclean election if that is now allowed. It has no effect unless this broker is
// active.
func (c *Controller) TopicConfigChanged(topic string) { c.push(core.TopicConfigChanged{Topic: topic}) }

// CheckLeaderImbalance runs the check of auto.leader.rebalance.enable now, if that is on.
func (c *Controller) CheckLeaderImbalance() { c.push(core.Tick{}) }

// SetUncleanElection sets the broker-wide unclean.leader.election.enable, which
// may change without restart.
func (c *Controller) SetUncleanElection(enable bool) { c.push(core.UncleanElection{Enable: enable}) }
