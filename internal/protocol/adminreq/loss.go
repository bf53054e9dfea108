package adminreq

import (
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
)

// AcceptLossCommand goes to each replica of the partition, of internal topics too.
const AcceptLossCommand = "damage.accept-loss"

var _ = command.Define[LossRequest](command.Spec{
	Name: AcceptLossCommand, Access: command.DeleteOnTopic, Changes: true, Resource: "topic",
	Summary:  "Drops missing or corrupt records that no replica can repair.",
	Finished: command.When(func(r LossResponse) bool { return !r.Damaged }),
})

// LossRequest is the request of AcceptLossCommand.
type LossRequest struct {
	Topic     string `json:"topic" audit:"resource"`
	Partition int32  `json:"partition"`
	First     int64  `json:"first_offset"`
	Last      int64  `json:"last_offset"`
	// Transactions is "abort" or "commit" for the transactions whose outcome is lost, or empty.
	Transactions string `json:"transactions,omitempty"`
}

// LossResponse is the response to AcceptLossCommand.
type LossResponse struct {
	// Damaged reports whether this broker's replica has damage in the range.
	Damaged bool `json:"damaged"`
	// Undecided says why nothing is dropped without LossRequest.Transactions.
	Undecided string `json:"undecided,omitempty"`
}

var lossOutcomes = map[string]wire.Outcome{"": wire.OutcomeUndecided, "abort": wire.OutcomeAbort, "commit": wire.OutcomeCommit}

// NewLossRequest returns the request for a loss in a partition.
func NewLossRequest(tp wire.TopicPartition, loss wire.Loss) LossRequest {
	request := LossRequest{Topic: tp.Topic, Partition: tp.Partition, First: loss.First, Last: loss.End - 1}
	for name, outcome := range lossOutcomes {
		if outcome == loss.Outcome {
			request.Transactions = name
		}
	}
	return request
}

// Loss returns the range and the decision of a request, and false if they are invalid.
func (r LossRequest) Loss() (wire.Loss, bool) {
	outcome, known := lossOutcomes[r.Transactions]
	loss := wire.Loss{First: r.First, End: r.Last + 1, Outcome: outcome}
	return loss, known && loss.First >= 0 && loss.First < loss.End
}

// AcknowledgeCommand ends the reports of possible losses. It is sent to every broker, since
// each has its own set-aside files.
const AcknowledgeCommand = "loss.acknowledge"

// AcknowledgeRequest is the request of AcknowledgeCommand.
type AcknowledgeRequest struct {
	Topic string `json:"topic,omitempty" audit:"resource"` // all topics if it is empty
}

// Acknowledged is the response of AcknowledgeCommand.
type Acknowledged struct {
	Partitions   int `json:"partitions"`
	Transactions int `json:"transactions"`
	Files        int `json:"files"`
}

var _ = command.Define[AcknowledgeRequest](command.Spec{
	Name:    AcknowledgeCommand,
	Summary: "Ends the report of a possible loss, and lets the records that were set aside after it expire.",
	Access:  command.Alter, Changes: true, Resource: "topic",
})
