package eventreq

import "barnabas/internal/protocol/command"

// AcknowledgeCommand ends a group's warnings of lost records, and returns how many records they had counted.
// Only the group's coordinator serves it.
const AcknowledgeCommand = "group-loss.acknowledge"

// AcknowledgeRequest is the request of AcknowledgeCommand.
type AcknowledgeRequest struct {
	Group string `json:"group" audit:"resource"`
}

var _ = command.Define[AcknowledgeRequest](command.Spec{
	Name: AcknowledgeCommand, Access: command.Alter, Changes: true, Resource: "group",
	Summary: "Ends the warning that a group has lost unread records.",
})
