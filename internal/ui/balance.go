package ui

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/operation"
	"barnabas/internal/operation/inspect"
	"barnabas/internal/operation/moves"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kerr"
)

// mostMoves bounds each list of moves that is sent to the browser.
const mostMoves = 50

func firstMoves[T any](list []T) []T { return list[:min(len(list), mostMoves)] }

// balanceError converts an error of package mover for explain.
func balanceError(err error) error {
	for _, code := range []wire.Code{wire.ClusterAuthorizationFailed, wire.TopicAuthorizationFailed, wire.InvalidReplicaAssignment, wire.NotController} {
		if errors.Is(err, code) {
			return operation.WithMessage(kerr.ErrorForCode(int16(code)), err.Error())
		}
	}
	return err
}

func getBalance(r *request) (any, error) {
	s, err := inspect.DescribeStatus(r.ctx, r.kafka)
	if err != nil {
		return nil, balanceError(err)
	}
	if !s.Report.HasWorkingController() { // only it knows the moves
		return nil, balanceError(wire.NotController)
	}
	return map[string]any{"brokers": s.Brokers, "skew": s.Skew, "moves": firstMoves(s.Moves), "movesTotal": len(s.Moves), "balancer": s.Balancer}, nil
}

// movesRequest is a rebalance, the decommissioning of the broker Name, or a new
// replication factor for the topic Name.
type movesRequest struct {
	target
	Action    string
	Factor    int
	Previewed string // the scope of its preview
	// PreviewedMoves is how many moves the preview had. Which replicas move depends on sizes, so on a busy
	// cluster no two plans have the same list.
	PreviewedMoves *int
}

// scope returns a text that changes with what the moves are chosen from: the topic and its partitions, or
// else the brokers. The moves themselves follow from sizes, and the controller plans them again as it goes.
func (in movesRequest) scope(r *request) (string, error) {
	if in.Action == "replication-factor" {
		t, err := r.topic(in.Name)
		return fmt.Sprint(topicID(t), " ", len(t.Partitions)), err
	}
	brokers, err := r.admin.ListBrokers(r.ctx)
	return fmt.Sprint(brokers.NodeIDs()), err
}

func (in movesRequest) intent(r *request) (mover.Intent, error) {
	switch in.Action {
	case "rebalance":
		return moves.RebalanceIntent(), nil
	case "decommission":
		id, err := strconv.ParseUint(in.Name, 10, 31)
		if err != nil {
			return mover.Intent{}, invalid("%q is not a broker id.", in.Name)
		}
		return mover.Intent{Goal: balance.Goal{Remove: []int32{int32(id)}}}, nil
	case "replication-factor":
		_, err := r.topic(in.Name)
		return mover.Intent{Goal: balance.Goal{Factors: map[string]int{in.Name: in.Factor}}}, err
	}
	return mover.Intent{}, invalid("Unknown action %q.", in.Action)
}

// arguments returns those of the command that makes the same moves.
func (in movesRequest) arguments() []string {
	switch in.Action {
	case "decommission":
		return []string{"decommission", in.Name, "--execute"}
	case "replication-factor":
		return []string{"topics", "alter", "--topic=" + in.Name, "--replication-factor", strconv.Itoa(in.Factor)}
	}
	return []string{"rebalance", "--execute"}
}

// plan returns the intent with its plan, or why it is rejected.
func (in movesRequest) plan(r *request) (mover.Intent, *balance.Plan, error) {
	intent, err := in.intent(r)
	if err != nil {
		return intent, nil, err
	}
	plan, err := moves.Plan(r.ctx, r.kafka, intent.Goal)
	return intent, plan, balanceError(err)
}

func countMoves(plan *balance.Plan) int { return len(plan.Moves) + len(plan.LogMoves) }

func getMovesPlan(r *request) (any, error) {
	factor, _ := strconv.Atoi(r.query.Get("factor")) // 0 is rejected where it matters
	in := movesRequest{Name: r.query.Get("name"), Action: r.query.Get("action"), Factor: factor}
	scope, errScope := in.scope(r)
	_, plan, err := in.plan(r)
	if err := cmp.Or(err, errScope); err != nil {
		return nil, err
	}
	return map[string]any{"moves": firstMoves(plan.Moves), "logMoves": firstMoves(plan.LogMoves), "blocked": firstMoves(plan.Blocked),
		"total": countMoves(plan), "bytes": plan.Bytes, "previewed": scope}, nil
}

func startMoves(r *request, in movesRequest) (string, error) {
	intent, plan, err := in.plan(r)
	scope, errScope := in.scope(r)
	if err := cmp.Or(in.confirmed(), err, errScope); err != nil {
		return "", unsent(err)
	}
	if in.Previewed != "" && in.Previewed != scope {
		return "", changedSincePreview("The brokers or the topic have changed")
	}
	if total := countMoves(plan); in.PreviewedMoves != nil && total > *in.PreviewedMoves {
		return "", changedSincePreview("The plan has grown from %d to %s", *in.PreviewedMoves, prose.Count(total, "move"))
	}
	return "The controller has started the moves.", r.submit(intent, in.arguments()...)
}

type movesCancellation struct {
	target
	Intent mover.Intent // as the page has shown it
}

// cancelMoves fails if it would also stop moves that somebody has started since.
func cancelMoves(r *request, in movesCancellation) (string, error) {
	status, err := mover.Client{Kafka: r.kafka}.Status(r.ctx)
	if err != nil {
		return "", unsent(balanceError(err))
	}
	if status != nil && status.Intent != nil && asksForMore(status.Intent.Goal, in.Intent.Goal) {
		return "", changedSincePreview("Other moves were started")
	}
	return "The controller is canceling the moves.", r.submit(mover.Intent{Cancel: true}, "rebalance", "cancel")
}

// asksForMore reports whether a goal has a part that an earlier one lacks. Parts that are finished leave a goal.
func asksForMore(goal, earlier balance.Goal) bool {
	for topic, factor := range goal.Factors {
		if earlier.Factors[topic] != factor {
			return true
		}
	}
	return goal.Balance && !earlier.Balance ||
		len(balance.Without(goal.Remove, earlier.Remove)) > 0 || len(balance.Without(goal.Rebuild, earlier.Rebuild)) > 0
}

// submit hands an intent to the controller. The UI never drives moves itself, because it
// may be closed at any time. The command with these arguments does.
func (r *request) submit(intent mover.Intent, arguments ...string) error {
	accepted, err := mover.Client{Kafka: r.kafka}.Submit(r.ctx, intent)
	if err == nil && !accepted {
		return &problem{http.StatusNotImplemented, "The UI moves replicas only if every broker is Barnabas.",
			"Run this in a shell: " + r.commandLine(arguments...)}
	}
	return balanceError(err)
}
