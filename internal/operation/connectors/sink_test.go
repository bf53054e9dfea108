package connectors

import (
	"slices"
	"testing"

	"barnabas/internal/operation/groups"
)

func TestAnIdleSinkIsTheOnlyCauseOfItsLag(t *testing.T) {
	for _, c := range []struct {
		state State
		tasks int
		want  []groups.Cause
	}{
		{Running, 1, []groups.Cause{groups.NoMembers, groups.Stuck, groups.RetentionPassed}},
		{Running, 0, []groups.Cause{noTasks, groups.RetentionPassed}},
		{Paused, 1, []groups.Cause{paused, groups.RetentionPassed}},
		{Stopped, 0, []groups.Cause{stopped, groups.RetentionPassed}},
		{Failed, 1, []groups.Cause{"connector-failed", groups.NoMembers, groups.Stuck, groups.RetentionPassed}},
	} {
		var ofSink []groups.Reason
		if reason, ok := (Connector{State: c.state, Tasks: c.tasks, workers: &workerGroup{}}).LagReason(); ok {
			ofSink = append(ofSink, reason)
		}
		ofGroup := []groups.Reason{{Cause: groups.NoMembers}, {Cause: groups.Stuck}, {Cause: groups.RetentionPassed}}

		var got []groups.Cause
		for _, reason := range append(ofSink, WithoutSymptoms(ofGroup, ofSink)...) {
			got = append(got, reason.Cause)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("causes for a %s sink with %d tasks = %v, want %v", c.state, c.tasks, got, c.want)
		}
	}
}
