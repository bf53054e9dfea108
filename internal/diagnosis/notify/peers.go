package notify

import (
	"context"
	"errors"
	"sync"
	"time"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/problem"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const stateCommand = "notify.state"

// Only brokers may call it, since the response names every topic and group that has a problem.
var _ = command.Define[struct{}](command.Spec{
	Name: stateCommand, Access: command.ClusterAction,
	Summary: "Returns a broker's last list of problems, and which problems the webhook has been told of.",
})

const (
	peerTimeout = 3 * time.Second
	// takeoverChecks is how many checks in a row must find no lower sender. One slow response is no reason to take over.
	takeoverChecks = 3
	// startingChecks is how long a broker says that it has just started, so that one check of the sender sees it.
	startingChecks = 3
)

// peerState is the response to stateCommand.
type peerState struct {
	Problems []problem.Problem `json:"problems,omitempty"`
	Starting bool              `json:"starting,omitempty"`

	// The rest is set only while the broker's loop runs.
	Posts   bool   `json:"posts,omitempty"`   // it has notify.url
	Beats   bool   `json:"beats,omitempty"`   // it has notify.heartbeat.url
	Sending bool   `json:"sending,omitempty"` // it is in a check that may post
	Failing bool   `json:"failing,omitempty"` // its last post has failed
	Ledger  ledger `json:"ledger"`
}

// Handle adds the command with which brokers ask each other. A broker without a URL serves it too.
func (n *Notifier) Handle(handlers command.Handlers) {
	command.Handle(handlers, stateCommand, func(context.Context, struct{}) (peerState, error) { return n.state(), nil })
}

func (n *Notifier) state() peerState {
	problems := n.o.Problems()

	n.mu.Lock()
	defer n.mu.Unlock()
	state := n.mu.published
	state.Problems = problems
	state.Starting = n.mu.started.IsZero() || time.Since(n.mu.started) < startingChecks*n.o.Interval
	return state
}

// ask returns nil for a broker that does not respond.
func (n *Notifier) ask(ctx context.Context, id int32) *peerState {
	if id == n.o.ID {
		return new(n.state())
	}

	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	send := func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) { return n.o.Send(ctx, id, r) }

	// Kafka, an earlier release, and a broker without a history are alive, but list nothing.
	var state peerState
	if err := command.Call(ctx, send, stateCommand, struct{}{}, &state); err != nil && !errors.Is(err, command.ErrUnsupported) {
		return nil
	}
	return &state
}

// askAll returns the states in the order of ids.
func (n *Notifier) askAll(ctx context.Context, ids []int32) []*peerState {
	states := make([]*peerState, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() { states[i] = n.ask(ctx, id) })
	}
	asking.Wait()

	for _, state := range states {
		n.adopt(state)
	}
	return states
}

// adopt adds what a peer's ledger has to this broker's.
func (n *Notifier) adopt(peer *peerState) {
	if peer != nil && peer.Posts {
		n.ledger = n.ledger.merge(peer.Ledger)
	}
}

// elect decides for each URL whether this broker is its sender. It asks the lower brokers only until it has
// found a sender, so that a check costs most brokers one request.
func (n *Notifier) elect(ctx context.Context, ids []int32) {
	posts, beats := n.posts.url != "", n.beats.url != ""
	anySilent := false
	for _, id := range ids {
		if id >= n.o.ID || !posts && !beats {
			break
		}
		peer := n.ask(ctx, id)
		if peer == nil {
			anySilent = true
			continue
		}
		n.adopt(peer)
		posts = posts && !peer.Posts
		beats = beats && !peer.Beats
	}

	n.posts.stand(posts, anySilent)
	n.beats.stand(beats, anySilent)
}

// sender is one broker's part in the requests to one URL.
type sender struct {
	property, url string

	elected   bool
	unopposed int   // checks in a row that found no lower broker with the URL
	failures  int   // requests in a row
	failure   error // of the last request
}

// stand records the result of one election. inDoubt means that a lower broker was silent, and may be the sender.
func (s *sender) stand(unopposed, inDoubt bool) {
	if !unopposed {
		*s = sender{property: s.property, url: s.url}
		return
	}
	s.unopposed++
	s.elected = !inDoubt || s.unopposed >= takeoverChecks
}

func (s *sender) record(err error) {
	s.failure = err
	if err == nil {
		s.failures = 0
	} else {
		s.failures++
	}
}
