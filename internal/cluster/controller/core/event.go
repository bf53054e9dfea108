package core

import (
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Event is an input to the machine. Events are handled in the order in which they are
// passed to Step.
type Event interface{ event() }

// Elected begins a term: /controller names this broker and /controller_epoch
// holds Epoch.
type Elected struct{ Epoch int32 }

// Changed reports that the watch on Path fired.
type Changed struct{ Path string }

// ReadResult is the result of one Read. The machine owns Data and Children.
type ReadResult struct {
	Data     []byte
	Children []string
	Stat     jute.Stat
	Err      jute.Error // OK or ErrNoNode and the like; for ReadExists too
}

// ReadsDone holds the results of Reads, in order.
type ReadsDone struct {
	Tag     Tag
	Results []ReadResult
}

// UnitResult is the result of one Unit: OK, or the error of the op at index Op.
// Version is the data version after the unit's last set, if any.
type UnitResult struct {
	Err     jute.Error
	Op      int
	Version int32
}

// WritesDone holds the results of Writes, in order. Moved reports that the check of
// /controller_epoch failed: the term is over and Results are invalid.
type WritesDone struct {
	Tag     Tag
	Results []UnitResult
	Moved   bool
}

// BrokerResponse is a broker's response to a Send.
type BrokerResponse struct {
	Broker   int32
	Epoch    int64 // of the broker when the request was made
	Request  kmsg.Request
	Response kmsg.Response
}

// Identified reports that the broker of a Connect is Barnabas, of a release that sets
// aside the logs of earlier topics of the same name. Until then, every broker but this
// one is assumed to be Kafka.
type Identified struct {
	Broker int32
	Epoch  int64
}

// Tick reports that the last Alarm is due.
type Tick struct{}

// pollTopics is the event of the Timer that checkTopics sets.
type pollTopics struct{}

// Call is a request to the controller. It completes with one Reply with the same ID.
// Each request type documents the type of its result.
type Call struct {
	ID      uint64
	Request any
}

// TopicConfigChanged reports that the overrides of a topic changed.
type TopicConfigChanged struct{ Topic string }

// UncleanElection sets unclean.leader.election.enable of the broker.
type UncleanElection struct{ Enable bool }

func (Elected) event()            {}
func (Changed) event()            {}
func (ReadsDone) event()          {}
func (WritesDone) event()         {}
func (BrokerResponse) event()     {}
func (Identified) event()         {}
func (pollTopics) event()         {}
func (Tick) event()               {}
func (Call) event()               {}
func (TopicConfigChanged) event() {}
func (UncleanElection) event()    {}

// Rejection is the error of a Call for one topic or partition. The zero value means
// success.
type Rejection struct {
	Code    wire.Code
	Message string
}

// NewTopic is a topic for CreateTopics.
type NewTopic struct {
	Name       string
	ID         wire.UUID // if zero, generated when the cluster has topic ids
	Config     map[string]string
	Assignment [][]int32
}

// CreateTopics is a Call; its result is []Rejection, one per topic.
type CreateTopics struct{ Topics []NewTopic }

// CreatePartitions is a Call; its result is a Rejection.
type CreatePartitions struct {
	Topic string
	From  int
	Added [][]int32

	retried bool
}

// DeleteTopics is a Call; its result is []Rejection, one per topic.
type DeleteTopics struct {
	Topics []string
	// IDs, optional, has the id that a topic must have. A topic with another one counts as unknown.
	IDs map[string]wire.UUID
}

// Barrier is a Call that returns once the earlier events are handled; its result is a Barrier.
type Barrier struct{}

// PartitionResult is the outcome for one partition.
type PartitionResult struct {
	wire.TopicPartition
	Rejection
}

// ElectLeaders is a Call; its result is []PartitionResult. Nil Partitions are
// all.
type ElectLeaders struct {
	Unclean    bool
	Partitions []wire.TopicPartition
}

// Reassignment holds the target replicas of a partition; nil Replicas cancel.
type Reassignment struct {
	wire.TopicPartition
	Replicas    []int32
	NeedsLeader bool // rejected while the partition is offline
}

// Reassign is a Call; its result is []PartitionResult.
type Reassign struct{ Partitions []Reassignment }

// Ongoing is a reassignment in progress.
type Ongoing struct {
	wire.TopicPartition
	Replicas, Adding, Removing []int32
}

// ListReassignments is a Call; its result is []Ongoing. Nil Partitions are all.
type ListReassignments struct{ Partitions []wire.TopicPartition }

// ControlledShutdown is a Call; its result is a ShutdownResult.
type ControlledShutdown struct {
	Broker int32
	Epoch  int64 // -1: not checked
}

// ShutdownResult is the result of ControlledShutdown: the partitions that the broker
// still leads.
type ShutdownResult struct {
	Rejection
	Remaining []wire.TopicPartition
}

// AlterPartition is a Call; its result is a *kmsg.AlterPartitionResponse.
type AlterPartition struct{ Request *kmsg.AlterPartitionRequest }

// AllocateProducerIDs is a Call; its result is a ProducerIDs.
type AllocateProducerIDs struct {
	Broker int32
	Epoch  int64
}

// ProducerIDs is the result of AllocateProducerIDs.
type ProducerIDs struct {
	Rejection
	Start int64
	Count int32
}

// QueuedForDeletion is a Call; its result is []string.
type QueuedForDeletion struct{}

// Why is a Call; its result is []string.
type Why struct{ Topic string }
