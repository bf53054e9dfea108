package registry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/registry/catalog"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Cluster is how the registry reaches its topic.
type Cluster struct {
	BrokerID  int32
	Metadata  *metadata.Cache
	ZooKeeper *zookeeper.Client
	// Send sends a request at its version to a broker, which may be this one.
	Send func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error)
	// TopicExists asks ZooKeeper, because the metadata may lag.
	TopicExists func(context.Context) (bool, error)
	CreateTopic func(context.Context) error
	// HostedConfig returns the config of a topic that has a replica on this broker, or nil if it is unknown.
	HostedConfig func(topic string) *config.Topic
	// Copied reports whether a mirror or a restore is filling a topic, and the end offsets of
	// its partitions when the last one finished, or nil.
	Copied func(topic string) (filling bool, finishedAt []int64)
	// RefreshCopied passes a barrier, and makes Copied reflect every earlier change in ZooKeeper.
	RefreshCopied func(context.Context) error
	// CheckCopyCurrent fails unless the mirror or restore that fills the topic has caught up with its source.
	CheckCopyCurrent func(context.Context) error
}

// copyState is what Cluster.Copied says of the topic.
type copyState struct {
	filling, finished bool
	end               int64
}

func (c *Cluster) copyState() copyState {
	filling, ends := c.Copied(wire.SchemasTopic)
	if filling || len(ends) == 0 {
		return copyState{filling: filling}
	}
	return copyState{finished: true, end: ends[0]}
}

const (
	fetchBytes = 4 << 20
	// ownHeader marks the records that this registry wrote (catalog.Record.Own).
	ownHeader = "barnabas"

	// The timestamps of ListOffsets.
	latestOffset   = -1
	earliestOffset = -2
)

var (
	errNoTopic  = errors.New("this broker has no metadata of the topic")
	errNoLeader = errors.New("the topic has no leader")
	errResponse = errors.New("a response lacks what was requested")
	errLoading  = errors.New("this broker is still reading it")
	errFilling  = catalog.Errorf(catalog.NotPermitted, "The registry is in read-only mode while the topic %s is "+
		"mirrored or being restored; see barnabas mirror status", wire.SchemasTopic)
)

func isOwn(r *record.Record) bool {
	headers := r.Headers
	header, _, _ := headers.Next()
	return string(header) == ownHeader
}

// catalogRecord aliases r.
func catalogRecord(r *record.Record) catalog.Record {
	return catalog.Record{Key: r.Key, Value: r.Value, Offset: r.Offset, Own: isOwn(r)}
}

// leader is one period of leadership of the topic's partition.
type leader struct {
	topic         wire.UUID
	broker, epoch int32
}

func (c *Cluster) leader() (leader, error) {
	t := c.Metadata.Topic(wire.SchemasTopic)
	switch {
	case t == nil:
		return leader{}, errNoTopic
	case len(t.Partitions) > 1:
		return leader{}, catalog.Errorf(catalog.StoreError, "The topic %s has %d partitions, but must have one", t.Name, len(t.Partitions))
	case t.Partition(0) == nil || t.Partition(0).Leader < 0:
		return leader{}, errNoLeader
	}
	return leader{t.ID, t.Partition(0).Leader, t.Partition(0).LeaderEpoch}, nil
}

// ask sends a request to a leader, and abandons it when there is another.
func (c *Cluster) ask(ctx context.Context, l leader, r kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithCancel(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		c.Metadata.WaitFor(func() bool { now, err := c.leader(); return err != nil || now != l }, ctx.Done())
		cancel()
	}()
	defer func() { cancel(); <-watched }()
	return c.Send(ctx, l.broker, r)
}

// errorOf returns a *catalog.Error for the codes that a retry cannot change.
func errorOf(code int16) error {
	switch code := wire.Code(code); code {
	case wire.None:
		return nil
	case wire.TopicAuthorizationFailed, wire.GroupAuthorizationFailed:
		return catalog.Errorf(catalog.StoreError, "%v: the brokers' own principal must be in super.users, "+
			"or have Read and Write on the topic %s and Describe on the group of schema.registry.group.id", code, wire.SchemasTopic)
	case wire.InvalidRequiredAcks:
		return catalog.Errorf(catalog.NotPermitted, "The registry is read-only while the leader of %s is Apache Kafka "+
			"or a release without a schema registry", wire.SchemasTopic)
	case wire.PolicyViolation:
		return errFilling
	case wire.InvalidConfig:
		return catalog.Errorf(catalog.StoreError, "The registry is read-only until the topic %s has cleanup.policy=compact; "+
			"retention would delete schemas", wire.SchemasTopic)
	case wire.MessageTooLarge, wire.RecordListTooLarge:
		return catalog.Errorf(catalog.SchemaTooLarge, "The change is larger than max.message.bytes of the topic %s", wire.SchemasTopic)
	default:
		return code
	}
}

// offset returns the log start offset or the high watermark. A new leader responds only
// once it has committed all that its predecessor did (KIP-207).
func (c *Cluster) offset(ctx context.Context, l leader, which int64) (int64, error) {
	r := kmsg.NewPtrListOffsetsRequest()
	r.Version, r.ReplicaID = 5, -1
	r.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: wire.SchemasTopic,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: l.epoch, Timestamp: which}}}}
	response, err := c.ask(ctx, l, r)
	if err != nil {
		return 0, err
	}
	topics := response.(*kmsg.ListOffsetsResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return 0, errResponse
	}
	return topics[0].Partitions[0].Offset, errorOf(topics[0].Partitions[0].ErrorCode)
}

// errDiverged means that the log no longer has all records that were read from it.
var errDiverged = errors.New("the log was truncated or replaced")

// fetched is a part of the log, with the log's bounds.
type fetched struct {
	set                  []byte
	start, highWatermark int64
}

func fetchRequest(l leader, offset int64, lastEpoch int32, wait time.Duration) *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.CurrentLeaderEpoch, p.FetchOffset, p.LastFetchedEpoch, p.PartitionMaxBytes = l.epoch, offset, lastEpoch, fetchBytes
	r := kmsg.NewPtrFetchRequest()
	r.Version, r.ReplicaID, r.SessionEpoch = 12, -1, -1
	r.MaxWaitMillis, r.MinBytes, r.MaxBytes = int32(wait.Milliseconds()), 1, fetchBytes
	r.Topics = []kmsg.FetchRequestTopic{{Topic: wire.SchemasTopic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return r
}

// fetch returns batches from offset on. lastEpoch is the leader
// epoch of the batch before offset, or -1.
func (c *Cluster) fetch(ctx context.Context, l leader, offset int64, lastEpoch int32, wait time.Duration) (fetched, error) {
	response, err := c.ask(ctx, l, fetchRequest(l, offset, lastEpoch, wait))
	if err != nil {
		return fetched{}, err
	}
	topics := response.(*kmsg.FetchResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return fetched{}, errResponse
	}
	got := &topics[0].Partitions[0]
	if got.ErrorCode == int16(wire.OffsetOutOfRange) || (got.ErrorCode == 0 && got.DivergingEpoch.Epoch >= 0) {
		return fetched{}, errDiverged
	}
	return fetched{got.RecordBatches, got.LogStartOffset, got.HighWatermark}, errorOf(got.ErrorCode)
}

// errConflict means that the log has grown since it was read.
var errConflict = errors.New("other changes came first")

// append writes records as one batch if the log ends at offset, and waits until they are
// committed. After an error other than errConflict they may or may not be.
func (c *Cluster) append(ctx context.Context, l leader, offset int64, records []catalog.Record) error {
	builder, now := record.NewBuilder(record.BatchOptions{}), time.Now().UnixMilli()
	for _, r := range records {
		builder.Append(now, r.Key, r.Value, record.Header{Key: ownHeader, Value: []byte{}})
	}
	batch, err := builder.Build()
	if err != nil {
		return err
	}
	batch.SetBaseOffset(offset)
	batch.SetLeaderEpoch(l.epoch)
	r := kmsg.NewPtrProduceRequest()
	r.Version, r.Acks, r.TimeoutMillis = 8, wire.ConditionalAcks, int32(requestTimeout.Milliseconds())
	r.Topics = []kmsg.ProduceRequestTopic{{Topic: wire.SchemasTopic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	response, err := c.ask(ctx, l, r)
	if err != nil {
		return err
	}
	topics := response.(*kmsg.ProduceResponse).Topics
	switch {
	case len(topics) != 1 || len(topics[0].Partitions) != 1:
		return errResponse
	case topics[0].Partitions[0].ErrorCode == int16(wire.OffsetOutOfRange):
		return errConflict
	}
	return errorOf(topics[0].Partitions[0].ErrorCode)
}

// checkGroupEmpty fails while another registry runs on the topic.
func (c *Cluster) checkGroupEmpty(ctx context.Context, group string) error {
	if c.Metadata.Topic(topicname.Offsets) == nil {
		return nil // asking would create it
	}
	described, err := c.describeGroup(ctx, group)
	switch {
	case err != nil:
		return fmt.Errorf("describing the group %s: %w", group, err)
	case len(described.Members) > 0:
		return catalog.Errorf(catalog.NotPermitted, "The registry is in read-only mode while the group %s has members, such as "+
			"the one at %s; stop the other registry to take over", group, described.Members[0].ClientHost)
	}
	return nil
}

func (c *Cluster) describeGroup(ctx context.Context, group string) (*kmsg.DescribeGroupsResponseGroup, error) {
	ctx, cancel := context.WithTimeout(ctx, freshTimeout) // the coordinator may have moved
	defer cancel()
	response, err := c.Send(ctx, c.BrokerID, &kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: group})
	if err != nil {
		return nil, err
	}
	coordinator := response.(*kmsg.FindCoordinatorResponse)
	if err := errorOf(coordinator.ErrorCode); err != nil {
		return nil, err
	}
	response, err = c.Send(ctx, coordinator.NodeID, &kmsg.DescribeGroupsRequest{Version: 4, Groups: []string{group}})
	if err != nil {
		return nil, err
	}
	groups := response.(*kmsg.DescribeGroupsResponse).Groups
	if len(groups) != 1 {
		return nil, errResponse
	}
	return &groups[0], errorOf(groups[0].ErrorCode)
}
