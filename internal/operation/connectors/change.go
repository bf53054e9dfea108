package connectors

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// changeTimeout bounds a change with its retries. A busy worker would hold a request for 90 seconds.
	changeTimeout = 25 * time.Second
	// settleTime is how long a started task must run. One that fails on a record reports RUNNING first.
	settleTime = 5 * time.Second
)

var (
	// ErrNoWorkers is the error of a change while no group is known to run the connector.
	ErrNoWorkers = errors.New("no worker is known")
	// ErrNoURL is the error of a change in a cluster that the settings do not name.
	ErrNoURL = errors.New("the settings name no URL of its workers")
)

// Change is what to do to a connector.
type Change string

// The changes. Restart leaves alone what has not failed.
const (
	Restart    Change = "restart"
	RestartAll Change = "restart-all"
	Pause      Change = "pause"
	Stop       Change = "stop"
	Resume     Change = "resume"
)

// routes are below /connectors/NAME/. Without includeTasks, a restart would leave failed tasks failed.
var routes = map[Change]struct {
	method, path string
	goal         State
}{
	Restart:    {http.MethodPost, "restart?includeTasks=true&onlyFailed=true", Running},
	RestartAll: {http.MethodPost, "restart?includeTasks=true", Running},
	Pause:      {http.MethodPut, "pause", Paused},
	Stop:       {http.MethodPut, "stop", Stopped},
	Resume:     {http.MethodPut, "resume", Running},
}

// IsValid reports whether it is one of the changes.
func (c Change) IsValid() bool { return routes[c].method != "" }

// Outcome is a connector after a change.
type Outcome struct {
	Connector Connector `json:"connector"`
	Succeeded bool      `json:"succeeded"`
	Message   string    `json:"message"`
}

// Apply changes a connector of a listing, and waits until later listings show the result (invariant 4).
// It checks no right: Connect lets everybody who reaches it.
func (a *API) Apply(ctx context.Context, k *kgo.Client, list func(context.Context) (Listing, error), before Connector, change Change) (Outcome, error) {
	switch {
	case !change.IsValid():
		return Outcome{}, fmt.Errorf("unknown change %q", change)
	case !before.HasWorkers():
		return Outcome{}, ErrNoWorkers
	case !a.HasURL(before.Cluster):
		return Outcome{}, ErrNoURL
	case change == Restart && before.State != Failed:
		isWell := before.Unconfirmed == "" && slices.Contains([]State{Running, Paused, Stopped}, before.State)
		return Outcome{before, isWell, "Nothing was restarted, because no failure is known. " + before.Summary()}, nil
	}

	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	cluster, err := operation.DescribeBrokers(ctx, k)
	if err != nil {
		return Outcome{}, err
	}
	if cluster.ClusterID == nil {
		return Outcome{}, errors.New("the brokers report no cluster id to compare the worker's with")
	}
	worker, err := a.findWorker(ctx, before.Cluster, *cluster.ClusterID)
	if err != nil {
		return Outcome{}, err
	}

	route := routes[change]
	if err := a.send(ctx, route.method, worker+"/connectors/"+url.PathEscape(before.Name)+"/"+route.path); err != nil {
		return Outcome{}, err
	}
	return awaitOutcome(ctx, list, before, change), nil
}

// Summary is the connector's state with its cause, in sentences.
func (c Connector) Summary() string {
	text := fmt.Sprintf("%s is %s.", c.Name, c.State)
	if c.Unconfirmed != "" {
		text = fmt.Sprintf("%s is %s, which is unconfirmed. %s", c.Name, c.State, c.Unconfirmed)
	}
	if c.Cause != "" {
		text += " " + c.Cause
	}
	return text
}

func awaitOutcome(ctx context.Context, list func(context.Context) (Listing, error), before Connector, change Change) Outcome {
	goal := routes[change].goal
	if own := before.Parts[0].State; (change == Restart || change == RestartAll) && (own == Paused || own == Stopped) {
		goal = own // a restart resumes nothing
	}

	now := before
	var reached time.Time
	for pacing.Sleep(ctx, pollInterval) {
		l, err := list(ctx)
		if err != nil {
			continue // the next round is the retry
		}
		found, err := l.Find(before.statusTopic, before.Name)
		if err != nil {
			continue
		}
		now = found

		switch {
		case now.Unconfirmed != "", slices.ContainsFunc(now.Parts, func(p Part) bool { return isBehind(p, before, change, goal) }):
			reached = time.Time{}
		case change == Pause && now.State == Failed && now.Parts[0].State == Paused:
			return Outcome{now, true, now.Name + " is PAUSED. Its failed tasks stay FAILED."}
		case now.State == Failed:
			return Outcome{now, false, "Connect accepted the request, but " + now.Summary()}
		case goal != Running, !reached.IsZero() && time.Since(reached) >= settleTime:
			return Outcome{now, true, now.Summary()}
		case reached.IsZero():
			reached = time.Now()
		}
	}
	return Outcome{now, false, "Connect accepted the request, but its result is not certain yet. " + now.Summary()}
}

// isBehind reports whether a part does not show the result of a change yet.
func isBehind(p Part, before Connector, change Change, goal State) bool {
	// A part that is to restart shows its earlier state until its worker has written a new record.
	isOld := slices.ContainsFunc(before.Parts, func(old Part) bool { return old.Task == p.Task && old.record == p.record })
	switch {
	case isOld && (change == RestartAll || change == Restart && p.State == Failed):
		return true
	case p.State == Failed:
		return change == Stop && p.Task != itself // a stop removes even the failed tasks
	}
	return p.State != goal
}
