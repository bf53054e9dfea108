package history

import (
	"fmt"
	"testing"
	"time"

	"barnabas/internal/protocol/problem"
)

func lost(records int) string {
	return fmt.Sprintf(`group-lost-records: group "billing" has lost %d unread records`, records)
}

func TestALossKeepsItsWholeCountAndItsEndAcrossCoordinators(t *testing.T) {
	for _, isShare := range []bool{false, true} {
		w, g := newGroupWorld(t, 7*day)
		g.IsShare = isShare
		g.join("app")
		w.run(time.Minute)
		g.leave()
		w.write(100)
		w.run(time.Hour)

		// The later deletions come while the group is between two coordinators.
		for total := 10; total <= 30; total += 10 {
			w.start, w.deleted = int64(total), int64(total)
			w.run(time.Hour)
			w.moveGroups()
			w.want(lost(total))
		}
		if w.recorded != 30 {
			t.Errorf("lost records in the events = %d, want 30", w.recorded)
		}

		w.run(23*time.Hour-time.Minute, w.every(time.Hour, w.moveGroups))
		w.want(lost(30))
		w.run(2 * time.Minute)
		w.want()
		w.run(day, w.every(time.Hour, w.moveGroups))
		w.want()
	}
}

func TestALossAfterTheLastHandoverCountsOnce(t *testing.T) {
	w, _ := newGroupWorld(t, time.Hour)
	w.write(100)
	w.run(time.Hour + checkInterval)
	w.copyHandover(w.forecast, w.peer)
	w.want()
	w.run(checkInterval)
	w.want(lost(100))

	killed := w.forecast
	w.forecast = w.peer
	w.run(time.Minute)
	w.copyHandover(killed, w.forecast)
	w.want(lost(100))
	if w.recorded != 100 {
		t.Errorf("lost records in the events = %d, want 100", w.recorded)
	}
}

func TestRecordsThatAreDeletedDuringAChangeOfCoordinatorAreLost(t *testing.T) {
	w, _ := newGroupWorld(t, 7*day)
	w.write(100)
	w.run(time.Hour)
	w.wantNoneSoFar()

	w.start = 30
	for range 3 {
		w.moveGroups()
		w.run(time.Hour)
		w.want(lost(30))
	}

	w.start = 50
	w.run(time.Hour)
	w.want(lost(50))
	if w.recorded != 50 {
		t.Errorf("lost records in the events = %d, want 50", w.recorded)
	}
}

func TestALossJustBeforeARestartCountsOnce(t *testing.T) {
	for _, isBackInTime := range []bool{false, true} {
		w, _ := newGroupWorld(t, 7*day)
		w.write(100)
		w.run(time.Hour)
		w.copyHandover(w.forecast, w.peer)
		w.start = 100
		w.run(checkInterval)
		w.copyHandover(w.forecast, w.peer)
		w.run(checkInterval)
		w.want(lost(100))

		recalled := w.forecast.losses["billing"]["orders"]
		recalled.IsRecalled = true
		w.forecast = w.peer
		if isBackInTime {
			w.forecast.adoptTotal(recalled)
		}
		w.run(time.Minute)
		w.want(lost(100))
		if w.recorded != 100 {
			t.Errorf("lost records in the events = %d, want 100", w.recorded)
		}
	}
}

func TestNoCopyBringsBackTheLossOfADeletedGroup(t *testing.T) {
	w, _ := newGroupWorld(t, time.Hour)
	w.write(100)
	w.run(2 * time.Hour)
	w.copyHandover(w.forecast, w.peer)

	w.groups = nil
	w.run(checkInterval)
	w.addGroup("billing").catchUp()
	w.copyHandover(w.peer, w.forecast)
	w.run(time.Minute)
	w.want()
	w.moveGroups()
	w.want()
}

func TestAStallAndANearRetentionLastThroughARollingRestart(t *testing.T) {
	for _, c := range []struct {
		name               string
		isShare, isStopped bool
	}{
		{"a stuck consumer", false, false}, {"a service that has died", false, true},
		{"a stuck worker", true, false}, {"workers that have died", true, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, g := newGroupWorld(t, 4*time.Hour)
			g.IsShare = c.isShare
			g.serve()
			if c.isStopped {
				g.leave()
			}
			w.write(100)
			w.run(3*time.Hour + time.Minute)

			for range 3 {
				w.moveGroups()
				w.leaderStart = w.now
				for range 10 {
					w.run(checkInterval)
					w.want("group-near-retention", "group-stalled")
				}
			}

			w.moveGroups()
			g.catchUp()
			w.run(checkInterval)
			w.want()
		})
	}
}

func TestTheCommandOfAStallSkipsARecordOrDeletesAGroupWithoutMembers(t *testing.T) {
	w, g := newGroupWorld(t, 7*day)
	g.serve()
	wantCommand := func(want string) {
		t.Helper()
		w.run(11 * time.Minute)
		if r := w.problems()[0].Remedy; r.CommandLine(problem.Connection{}) != want || r.Loss == "" {
			t.Errorf("remedy = %+v, want %q and what it can lose", r, want)
		}
	}

	w.writeHidden(1)
	w.write(3)
	wantCommand(fmt.Sprintf("barnabas groups reset-offsets --topic orders:0 --to-offset %d --execute --group billing", w.end()-2))
	g.leave()
	wantCommand("barnabas groups delete --group billing")
}

func TestADeletedAbortedTailIsNoLossForANewCoordinator(t *testing.T) {
	w, _ := newGroupWorld(t, time.Hour)
	w.writeHidden(50)
	w.run(2 * time.Hour)
	w.moveGroups()
	w.run(time.Hour)
	w.wantNoneSoFar()
}
