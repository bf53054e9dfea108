package ui

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/operation/groups"
	"barnabas/internal/operation/queues"

	"github.com/twmb/franz-go/pkg/kgo"
)

// replayStepTime is how long one step of a replay may wait for a leader or a coordinator.
const replayStepTime = requestTimeout * 2 / 3

// replayView is the plan of a replay, or what it has done.
type replayView struct {
	queues.Outcome
	DeadLetterTopic string `json:"deadLetterTopic"`
	ProgressGroup   string `json:"progressGroup"`

	// Of a plan.
	Resumed       bool          `json:"resumed"`
	Compacted     []string      `json:"compacted"`
	IsolationRisk string        `json:"isolationRisk"`
	Extent        queues.Extent `json:"extent"`

	// Of a replay that has ended early: why, and how many of its letters it has not passed.
	Stopped   string `json:"stopped"`
	Remaining int64  `json:"remaining"`
}

func (v replayView) isComplete() bool { return v.Stopped == "" }

func (r *request) viewReplay(replay *queues.Replay, outcome queues.Outcome) replayView {
	return replayView{
		Outcome: outcome, DeadLetterTopic: replay.DeadLetterTopic, ProgressGroup: groups.ReplayGroup(replay.Group),
		Resumed: replay.Resumed, Compacted: array(replay.Compacted), IsolationRisk: r.sentence(replay.IsolationRisk), Extent: replay.Extent(),
	}
}

// replayClient returns a client that the caller closes. With the shared one, the progress would
// expire like any offset, and a later replay would send every letter again.
func (r *request) replayClient() (*kgo.Client, error) {
	return r.identity.connector.Open(queues.ClientOptions()...)
}

func (r *request) planReplay(ctx context.Context, k *kgo.Client, group string, within *queues.Extent, stepTime time.Duration) (*queues.Replay, error) {
	replay, err := queues.PlanReplay(ctx, k, group, within, stepTime)
	if errors.Is(err, queues.ErrExtentChanged) {
		return nil, changedSincePreview("Dead letters were replayed or removed")
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return nil, &problem{http.StatusGatewayTimeout, "The dead letters could not be counted in time, so nothing was sent.",
			"If the cluster is healthy, they are too many for the UI. This has no time limit: " + r.commandLine("share-groups", "replay", "--group="+group)}
	}
	return replay, err
}

// getReplayPlan is "barnabas share-groups replay --dry-run".
func getReplayPlan(r *request) (any, error) {
	k, err := r.replayClient()
	if err != nil {
		return nil, err
	}
	defer k.Close()

	replay, err := r.planReplay(r.ctx, k, r.query.Get("name"), nil, replayStepTime+r.networkTime())
	if err != nil {
		return nil, err
	}
	return r.viewReplay(replay, replay.Expected), nil
}

type replayRequest struct {
	target
	Extent *queues.Extent // of the preview
}

// replayLetters replays for as long as its request lasts. The group that holds the progress admits
// one member, so a second replay sends nothing, whether it comes from a UI or from the command.
func replayLetters(r *request, in replayRequest) (replayView, error) {
	if !r.server.bulk.TryTake() {
		return replayView{}, errBusy
	}
	defer r.server.bulk.Release()

	k, err := r.replayClient()
	if err != nil {
		return replayView{}, err
	}
	defer k.Close()

	// A closed tab and the timeout end the request. The end of a session only closes its shared client.
	// A slow network earns no time here, or the last steps could outlast the server's write timeout.
	ctx, stop := context.WithTimeout(r.ctx, requestTimeout)
	defer stop()
	defer context.AfterFunc(r.kafka.Context(), stop)()

	replay, err := r.planReplay(ctx, k, in.Name, in.Extent, replayStepTime)
	if err != nil {
		return replayView{}, unsent(err)
	}
	if len(replay.Compacted) > 0 && in.confirmed() != nil {
		return replayView{}, invalid("Nothing was sent, because a replay can replace newer records in %s. Type the name %q to confirm.",
			strings.Join(replay.Compacted, ", "), in.Name)
	}

	// The letters in flight are finished and committed after a stop, or the next replay would repeat
	// them. replayStepTime bounds each of those steps.
	done, err := replay.Run(ctx, context.WithoutCancel(ctx))
	if errors.Is(err, queues.ErrReplayRunning) {
		return replayView{}, &problem{http.StatusConflict, "Nothing was sent, because another replay is running.",
			"A consumer in group " + groups.ReplayGroup(in.Name) + " has the same effect, and so has a replay that was killed in the last minute."}
	}

	if isDenial(err) && passed(done) == 0 {
		return replayView{}, err
	}

	view := r.viewReplay(replay, done)
	if err != nil {
		view.Stopped = whyStopped(ctx, err)
		view.Remaining = passed(replay.Expected) - passed(done)
	}
	return view, nil
}

func whyStopped(ctx context.Context, err error) string {
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return "A replay in the web UI stops after 30 seconds, or when its session ends."
	}
	return operation.ErrorText(err) + " The last letters may arrive twice."
}

// passed returns the group's letters that an outcome has sent or skipped.
func passed(o queues.Outcome) int64 {
	n := o.Skipped
	for _, sent := range o.Sent {
		n += sent
	}
	return n
}
