package connectors

import (
	"slices"
	"strings"

	"barnabas/internal/operation/groups"
)

// The causes of a sink's lag. The others are "connector-" and a state.
const (
	noWorker groups.Cause = "no-worker"
	noTasks  groups.Cause = "connector-no-tasks"
	paused   groups.Cause = "connector-paused"
	stopped  groups.Cause = "connector-stopped"
)

// LagReason returns why a sink does not consume. It reports false for one that runs.
func (c Connector) LagReason() (groups.Reason, bool) {
	reason := groups.Reason{Cause: groups.Cause("connector-" + strings.ToLower(string(c.State))), Text: "Connector " + c.Summary()}
	switch {
	case !c.HasWorkers():
		reason.Text = "No worker of Kafka Connect is visible. " + reason.Text
		if c.State == Running {
			reason.Cause = noWorker
		}
	case c.State == Running && c.Tasks == 0:
		reason.Cause = noTasks
		reason.Text += " It has no tasks, so nothing consumes its topics. Check tasks.max and its worker's log."
	case c.State == Running:
		return groups.Reason{}, false
	}
	return reason, true
}

// WithoutSymptoms removes the reasons that blame a group's consumers, if its sink is not meant to
// consume or has no tasks. Those of a failed sink stay, since they name the record that it fails on.
func WithoutSymptoms(ofGroup, ofSink []groups.Reason) []groups.Reason {
	isIdle := slices.ContainsFunc(ofSink, func(r groups.Reason) bool { return r.Cause == noTasks || r.Cause == paused || r.Cause == stopped })
	if !isIdle {
		return ofGroup
	}
	return slices.DeleteFunc(ofGroup, func(r groups.Reason) bool {
		return r.Cause == groups.NoMembers || r.Cause == groups.Stuck || r.Cause == groups.NoCommit
	})
}
