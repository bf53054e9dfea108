package history

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
)

// serve makes a group a service.
func (g *worldGroup) serve() {
	g.join("app")
	g.w.run(serviceTime+time.Minute, g.w.writeOne, g.catchUp)
}

//race:off simulates weeks in one goroutine
func TestHealthyGroupsRaiseNoWarning(t *testing.T) {
	for _, c := range []struct {
		name      string
		retention time.Duration
		run       func(*groupWorld, *worldGroup)
	}{
		{"a nightly job that first commits after five minutes", 7 * day, func(w *groupWorld, g *worldGroup) {
			for range 30 {
				w.run(day-5*time.Minute, w.every(time.Minute, w.writeOne))
				g.join("job")
				w.run(5 * time.Minute)
				g.catchUp()
				g.leave()
			}
		}},
		{"an abandoned group", 7 * day, func(w *groupWorld, _ *worldGroup) { w.run(10*day, w.writeOne) }},
		{"a console consumer", time.Hour, func(w *groupWorld, g *worldGroup) {
			g.ID = "console-consumer-4711"
			g.join("console")
			w.run(day, w.writeOne)
		}},
		{"a service on an idle topic", time.Hour, func(w *groupWorld, g *worldGroup) {
			g.serve()
			w.run(day)
		}},
		{"a purge up to each commit, as by Streams", 7 * day, func(w *groupWorld, g *worldGroup) {
			w.betweenSamples = func() {
				w.write(100)
				g.catchUp()
				w.start = w.end()
			}
			w.run(time.Hour)
		}},
		{"a purge before the commit's marker has arrived", 7 * day, func(w *groupWorld, g *worldGroup) {
			w.write(100)
			g.at.InTransaction, w.start = true, 100
			w.run(time.Minute)
			g.catchUp()
			w.run(time.Minute)
		}},
		{"a reset to the end, and a deletion", time.Hour, func(w *groupWorld, g *worldGroup) {
			w.run(30*time.Minute, w.writeOne)
			g.catchUp()
			w.start = w.end()
			w.run(day)
		}},
		{"a reset to an offset that was deleted long ago", time.Hour, func(w *groupWorld, g *worldGroup) {
			g.serve()
			w.run(2 * time.Hour)
			g.leave()
			g.commit(5)
			w.run(time.Hour)
		}},
		{"an aborted tail that retention deletes", time.Hour, func(w *groupWorld, g *worldGroup) {
			g.serve()
			w.writeHidden(50)
			g.leave()
			w.run(day)
		}},
		{"a deleted marker, after a restart", time.Hour, func(w *groupWorld, g *worldGroup) {
			w.writeHidden(1)
			w.run(2 * time.Hour)
			w.restart()
			w.run(time.Hour)
		}},
		{"commits that are rarer than the retention", 20 * time.Second, func(w *groupWorld, g *worldGroup) {
			g.join("app")
			w.run(day, w.writeOne, w.every(5*time.Minute, g.catchUp))
		}},
		{"more than retention.bytes between two commits", 7 * day, func(w *groupWorld, g *worldGroup) {
			w.config.RetentionBytes = 1000
			g.join("app")
			w.run(day, w.writeOne, w.every(5*time.Minute, g.catchUp))
		}},
		{"a topic that is emptied between two of Flink's commits", 7 * day, func(w *groupWorld, g *worldGroup) {
			g.SelfAssigned = true
			w.run(time.Hour+4*time.Minute, w.writeOne, w.every(5*time.Minute, g.catchUp))
			w.start = w.end()
			w.run(time.Hour, w.writeOne, w.every(5*time.Minute, g.catchUp))
		}},
		{"a topic that the service has left, also once it stops", time.Hour, func(w *groupWorld, g *worldGroup) {
			g.serve()
			g.Subscribed = []string{"payments"}
			w.run(2*time.Hour, w.writeOne)
			g.leave()
			w.run(day, w.writeOne)
		}},
		{"a former service on a standby whose link is paused", time.Hour, func(w *groupWorld, g *worldGroup) {
			g.serve()
			g.leave()
			w.write(100)
			w.isCopy = true
			w.run(day)
		}},
		{"a topic that is created again", time.Hour, func(w *groupWorld, g *worldGroup) {
			g.serve()
			w.topicID, w.offsets, w.start = wire.UUID{1}, nil, 0
			g.commit(0)
			w.run(time.Hour, w.writeOne, g.catchUp)
		}},
		{"a queue's job that takes two hours", 7 * day, func(w *groupWorld, g *worldGroup) {
			g.IsShare, w.isBusy = true, true
			g.join("worker")
			w.run(2*time.Hour, w.writeOne)
		}},
		{"a leader that does not know the command", time.Hour, func(w *groupWorld, g *worldGroup) {
			w.isSilent = true
			g.join("app")
			w.run(day, w.writeOne)
		}},
		{"a partition that was offline for an hour", 7 * day, func(w *groupWorld, g *worldGroup) {
			g.serve()
			w.run(time.Minute, w.writeOne)
			w.isSilent = true
			w.run(time.Hour)
			w.isSilent = false
			w.run(time.Minute)
		}},
		{"a coordinator that was paused for an hour", 7 * day, func(w *groupWorld, g *worldGroup) {
			g.serve()
			w.run(time.Minute, w.writeOne)
			w.now += time.Hour
			w.run(time.Minute)
		}},
		{"a clock that jumps ahead during a job", 7 * day, func(w *groupWorld, g *worldGroup) {
			g.join("job")
			w.run(time.Minute, w.writeOne)
			w.wallSkew = day
			w.run(time.Minute, g.catchUp)
			g.leave()
			w.run(day, w.writeOne)
		}},
		{"an abandoned group, a clock that jumps back, and a restart", 7 * day, func(w *groupWorld, _ *worldGroup) {
			w.run(6*day, w.writeOne)
			w.wallSkew = -5 * day
			w.run(2 * day)
			w.wallSkew = -365 * day
			w.restart()
			w.run(day)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, g := newGroupWorld(t, c.retention)
			c.run(w, g)
			w.wantNoneSoFar()
		})
	}
}

func TestAGroupIsStalledFromTenMinutesUntilItCommits(t *testing.T) {
	for _, isShare := range []bool{false, true} {
		w, g := newGroupWorld(t, 7*day)
		g.IsShare = isShare
		g.join("app")
		w.write(3)
		w.run(9 * time.Minute)
		w.wantNoneSoFar()
		w.run(2 * time.Minute)
		w.want(`group-stalled: group "billing" commits no progress, and has 3 records waiting in topic "orders"`)

		w.isSilent = true
		w.run(time.Hour)
		w.want("group-stalled")

		g.commit(1)
		w.run(checkInterval)
		w.want()
	}
}

func TestAConsumerThatCrashesInALoopIsStalled(t *testing.T) {
	w, g := newGroupWorld(t, 7*day)
	w.run(11*time.Minute, w.writeOne, g.leave, w.every(30*time.Second, func() { g.join("app") }))
	w.want("group-stalled")
}

func TestAServiceThatHasDiedIsStalledUntilItIsAbandoned(t *testing.T) {
	w, g := newGroupWorld(t, 7*day)
	g.serve()
	g.leave()
	w.run(11*time.Minute, w.writeOne)
	w.want("group-stalled")
	w.run(abandonTime)
	w.want()
}

func TestAStoppedGroupIsWarnedBeforeItsLossWhichStaysForADay(t *testing.T) {
	w, g := newGroupWorld(t, 4*time.Hour)
	w.write(100)
	w.run(3*time.Hour - time.Minute)
	w.wantNoneSoFar()
	w.run(2 * time.Minute)
	w.want(`group-near-retention: group "billing" has 100 records waiting in topic "orders"`)

	const lost = `group-lost-records: group "billing" has lost 100 unread records of topic "orders"`
	w.run(time.Hour)
	w.want(lost)

	// The leader then sees the same loss.
	g.join("app")
	g.fetchDeleted(0)
	w.run(day-2*time.Minute, g.catchUp)
	w.want(lost)
	w.run(2 * time.Minute)
	w.want()
}

func TestARunningGroupThatFallsBehindIsNearTheRetention(t *testing.T) {
	w, g := newGroupWorld(t, time.Hour)
	g.join("app")
	w.run(100*time.Minute, func() { w.write(2) }, func() { g.commit(g.at.Offset + 1) })
	w.want("group-near-retention")
}

func TestALossThatOnlyTheLeaderSawBelongsToItsSoleClaimant(t *testing.T) {
	const lost = `group-lost-records: group "billing" has lost 70 unread records`
	for _, c := range []struct {
		name        string
		otherClient string
		otherOffset int64
		want        []string
	}{
		{"another client id", "audit", 10, []string{lost}},
		{"the same client id, further ahead", "rdkafka", 50, []string{lost}},
		{"the same client id, as far behind", "rdkafka", 10, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, g := newGroupWorld(t, 7*day)
			other := w.addGroup("audit")
			g.join("rdkafka")
			other.join(c.otherClient)
			w.write(100)
			g.commit(10)
			other.commit(c.otherOffset)
			w.run(time.Minute)

			w.start = 100
			g.fetchDeleted(30)
			w.run(time.Hour, w.writeOne, g.catchUp, other.catchUp)
			w.want(c.want...)
		})
	}
}

func TestASingleRecordThatTheLeaderHasSeenSkippedIsLost(t *testing.T) {
	w, g := newGroupWorld(t, 7*day)
	g.join("app")
	w.write(100)
	w.run(time.Minute)

	w.start = 100
	g.fetchDeleted(99)
	w.run(time.Hour, w.writeOne, g.catchUp)
	w.want(`group-lost-records: group "billing" has lost 1 unread record of`)
}

func TestAStuckGroupLosesWhatRetentionDeletes(t *testing.T) {
	w, g := newGroupWorld(t, time.Hour)
	g.join("app")
	w.write(100)
	w.run(time.Hour - time.Minute)
	w.want("group-near-retention", "group-stalled")
	w.run(2 * time.Minute)
	w.want(`group-lost-records: group "billing" has lost 100 unread records`)
}

func TestARecalledLossIsNotCountedAgain(t *testing.T) {
	w, _ := newGroupWorld(t, time.Hour)
	w.write(100)
	w.run(2 * time.Hour)

	w.restart()
	w.forecast.adoptTotal(lossTotal{Group: "billing", Topic: "orders", Records: 100, ChangedMs: w.wall().Add(-time.Hour).UnixMilli(), IsRecalled: true})
	w.want() // the group may have been deleted
	w.run(time.Hour)
	w.want(`group-lost-records: group "billing" has lost 100 unread records`)
}

func TestAQueueLosesWhatItsLeaderDrops(t *testing.T) {
	w, g := newGroupWorld(t, 7*day)
	g.IsShare, w.deleted = true, 5
	g.join("worker")
	w.run(time.Minute)
	w.wantNoneSoFar()

	w.deleted += 40
	w.run(time.Hour)
	w.want(`group-lost-records: group "billing" has lost 40 unread records of topic "orders"`)

	w.groups = nil
	w.run(checkInterval)
	w.want()
}

func TestARaisedRetentionEndsTheWarning(t *testing.T) {
	hour := config.Topic{Delete: true, RetentionMs: time.Hour.Milliseconds(), RetentionBytes: 1000}
	for _, c := range []struct {
		name       string
		config     config.Topic
		age, delay time.Duration
		bytes      int64
		want       []string
	}{
		{"below both limits", hour, 44 * time.Minute, 0, 750, nil},
		{"near both", hour, 46 * time.Minute, 0, 751, []string{"retention.ms=7200000", "retention.bytes=2000"}},
		{"in a segment that has outlived the retention", hour, 3 * time.Hour, 0, 0, []string{"retention.ms=28800000"}},
		{"just due after a long delay", hour, time.Minute, 50 * time.Minute, 0, nil},
		{"overdue after a long delay", hour, 8 * time.Minute, 50 * time.Minute, 0, []string{"retention.ms=7200000"}},
		{"without limits", config.Topic{Delete: true, RetentionMs: -1, RetentionBytes: -1}, 30 * day, 0, gib, nil},
		{"compacted", config.Topic{Compact: true, RetentionMs: 1, RetentionBytes: 1}, day, 0, gib, nil},
	} {
		if got := raiseRetention(&c.config, c.age, c.delay, c.bytes); !slices.Equal(got, c.want) {
			t.Errorf("%s: configs = %q, want %q", c.name, got, c.want)
		}
	}
}

func TestTheCommandForAGroupIsSafeWithAnyName(t *testing.T) {
	for id, want := range map[string]string{
		"billing":       "barnabas why --group billing",
		"--help":        "barnabas why --group=--help",
		"a'; $(reboot)": `barnabas why --group 'a'\''; $(reboot)'`,
		"a\x1b[2J\n":    "",
		"\xff":          "",
	} {
		if got := groupCommand(id, problem.Remedy{Command: []string{"why"}}).CommandLine(problem.Connection{}); got != want {
			t.Errorf("command for %q = %q, want %q", id, got, want)
		}
	}
}

func TestRequestsForBacklogsFitTheLimit(t *testing.T) {
	longest := query{
		Topic: strings.Repeat("t", 249), Partition: 1 << 30, IsShare: true, Offset: 1 << 62, Claims: slices.Repeat([]int64{1 << 62}, maxSkips),
		Oldest: waitingRecord{Offset: 1 << 62, Age: 1 << 62},
	}
	for _, id := range []string{"g", strings.Repeat("\x00", 32767)} {
		longest.Group = id
		request := nextRequest([]query{longest}, make([]int, 10_000))
		body, err := json.Marshal(request)
		if err != nil || len(request) == 0 || len(body) > command.MaxRequest {
			t.Errorf("%d queries have %d bytes (%v), want some within %d", len(request), len(body), err, command.MaxRequest)
		}
	}
}

// A broker may coordinate 10,000 groups, and checks them six times a minute.
func TestACheckOfLaggingGroupsAllocatesNothingForEach(t *testing.T) {
	const groups = 10_000
	samples, backlogs := make([]group.Progress, groups), make([]backlog, groups)
	for i := range groups {
		tp := wire.TopicPartition{Topic: fmt.Sprint("t", i)}
		samples[i] = group.Progress{ID: fmt.Sprint("g", i), Positions: []group.Position{{TopicPartition: tp, CommittedAt: 1}}}
		backlogs[i] = backlog{Known: true, Searched: true, End: int64(i), Age: time.Minute}
	}

	f := newGroupForecast(realTime)
	var lags map[string]int64
	allocations := testing.AllocsPerRun(3, func() {
		f.observe(samples, true, f.now+checkInterval, 1)
		f.judge(backlogs)
		f.problems()
		f.handover()
		lags = f.highestLags(2)
	})
	if allocations > 20 {
		t.Errorf("allocations of a check = %v, want at most 20", allocations)
	}
	if want := map[string]int64{"g9999": 9999, "g9998": 9998}; !maps.Equal(lags, want) {
		t.Errorf("highest lags = %v, want %v", lags, want)
	}
}
