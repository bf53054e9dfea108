package history

import (
	"context"
	"slices"
	"time"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/service"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// handoverCommand returns a handover.
	handoverCommand = "history.handover"
	// handoverTimeout leaves a check time for the leaders while a broker hangs.
	handoverTimeout = time.Second
)

var _ = command.Define[struct{}](command.Spec{
	Name: handoverCommand, Access: command.ClusterAction,
	Summary: "Returns what a broker knows of stopped groups and those with a warning, for their next coordinator.",
})

// groupState is what the measuring goroutine has published of its latest check. It is never changed.
type groupState struct {
	handover *handover
	lost     []problem.Problem // of all groups, whoever coordinates them
}

func (w *groupWatch) publish() {
	w.groupState.Store(&groupState{handover: w.forecast.handover(), lost: w.forecast.lossProblems()})
}

func (s *Service) serveHandover(context.Context, struct{}) (*handover, error) {
	if state := s.groupState.Load(); state != nil {
		return state.handover, nil
	}
	return &handover{}, nil
}

// lossProblems returns the losses of the groups that this broker coordinates now. So a loss moves with its
// group at once, and not with the next check.
func (s *Service) lossProblems() []problem.Problem {
	state := s.groupState.Load()
	if state == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(state.lost), func(p problem.Problem) bool {
		leads, _ := s.o.Forecast.Coordinates(p.Resource.Name)
		return !leads
	})
}

// askPeers adopts the handovers of the other brokers. One that does not respond, or lacks the command, has none.
func (w *groupWatch) askPeers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()

	brokers := w.o.Metadata.Cluster().Brokers
	handovers := make([]handover, len(brokers))
	service.InParallel(len(brokers), func(i int) {
		send := func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
			return w.o.Send(ctx, brokers[i].ID, r)
		}
		if brokers[i].ID != w.o.ID && command.Call(ctx, send, handoverCommand, struct{}{}, &handovers[i]) != nil {
			handovers[i] = handover{}
		}
	})

	w.forecast.setTime(time.Since(w.began), w.now())
	for i := range handovers {
		w.forecast.adopt(&handovers[i])
	}
}
