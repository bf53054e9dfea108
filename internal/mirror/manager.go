package mirror

import (
	"context"
	"sync/atomic"
	"time"

	"barnabas/internal/mirror/mirrorreq"
	"barnabas/internal/protocol/command"
	"barnabas/internal/sys/wakeup"
)

// Manager is the controller's part in the links. It serves the operators' commands, writes the state, and sends
// requests to each broker's [Agent]. Every broker has one, which acts while the broker is the active controller.
type Manager struct {
	*view
	runners *runners

	pending     wakeup.Signal             // wakes supervise
	supervision atomic.Pointer[streak]    // the failures of supervise, which writes it
	cut         atomic.Pointer[takenCut]  // the latest that this controller has taken for other clusters
	askedForCut atomic.Pointer[time.Time] // when another cluster last did; serveCut writes it
}

// register adds the commands that only the active controller serves.
func (m *Manager) register(commands command.Handlers) {
	for name, serve := range map[string]func(context.Context, Request) ([]LinkStatus, error){
		mirrorreq.CreateCommand:   m.createForOperator,
		mirrorreq.UpdateCommand:   m.update,
		mirrorreq.PauseCommand:    m.pause,
		mirrorreq.ResumeCommand:   m.resume,
		mirrorreq.PromoteCommand:  m.promote,
		mirrorreq.FailoverCommand: m.Failover,
		mirrorreq.DeleteCommand:   m.Delete,
		mirrorreq.FollowCommand:   m.follow,
		mirrorreq.PreviewCommand:  m.preview,
	} {
		command.Handle(commands, name, serve)
	}
	command.HandleWithCaller(commands, mirrorreq.StatusCommand, m.statusFor)
	command.HandleWithCaller(commands, cutCommand, m.serveCut)
}
