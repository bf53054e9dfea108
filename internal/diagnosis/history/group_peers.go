package history

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/topicname"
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

// choosePeers returns the brokers to ask in one check. Only a replica of its partition of __consumer_offsets can be a
// group's next coordinator, so those that share a partition ask each other. Their number does not grow with the cluster.
//
// One further broker is chosen at random. Every broker passes on its copies, so within a few checks these also reach
// a broker to which a partition is moved later, and leave one from which it was moved.
func choosePeers(self int32, live []*metadata.Broker, offsets *metadata.Topic) (peers []int32) {
	shares := map[int32]bool{}
	if offsets != nil {
		for _, p := range offsets.Partitions {
			if slices.Contains(p.Replicas, self) {
				for _, id := range p.Replicas {
					shares[id] = true
				}
			}
		}
	}

	var others []int32
	for _, b := range live {
		switch {
		case b.ID == self:
		case shares[b.ID]:
			peers = append(peers, b.ID)
		default:
			others = append(others, b.ID)
		}
	}
	if len(others) > 0 {
		peers = append(peers, others[rand.IntN(len(others))])
	}
	return peers
}

// askPeers adopts the handovers of other brokers. One that does not respond, or lacks the command, has none.
func (w *groupWatch) askPeers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()

	peers := choosePeers(w.o.ID, w.o.Metadata.Cluster().Brokers, w.o.Metadata.Topic(topicname.Offsets))
	handovers := make([]handover, len(peers))
	service.InParallel(len(peers), func(i int) {
		send := func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
			return w.o.Send(ctx, peers[i], r)
		}
		if command.Call(ctx, send, handoverCommand, struct{}{}, &handovers[i]) != nil {
			handovers[i] = handover{}
		}
	})

	w.forecast.setTime(time.Since(w.began), w.now())
	for i := range handovers {
		w.forecast.adopt(&handovers[i])
	}
}
