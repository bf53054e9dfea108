package backup

import (
	"testing"
	"time"
)

func TestOnlyASnapshotWithEveryPartitionsEndHasATopicWhole(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*snapshot)
		topic  string
		want   bool
	}{
		"copied":              {func(*snapshot) {}, "t", true},
		"copied up to a cut":  {func(s *snapshot) { s.Topics["t"].Partitions[0].CompleteAt = minute(1) }, "t", false},
		"being replaced":      {func(s *snapshot) { s.Topics["t"].Partitions[0].Copy.Stale = true }, "t", false},
		"nothing to copy":     {func(*snapshot) {}, "absent", true},
		"unreadable metadata": {func(s *snapshot) { s.MetadataAt = minute(1) }, "absent", false},
		"an earlier namesake": {func(s *snapshot) {
			s.Topics["u"] = &topic{Name: "t", DeletedAt: minute(1), Partitions: []partition{{}}}
		}, "t", true},
		"another one is behind": {func(s *snapshot) { s.Topics["u"] = &topic{Name: "u", Partitions: []partition{{}}} }, "t", true},
	} {
		s := legacySnapshot(2)
		c.change(s)
		if got := s.checkWhole([]string{c.topic}) == nil; got != c.want {
			t.Errorf("%s: whole = %t, want %t", name, got, c.want)
		}
	}
}

func TestDeletionsTakeTurnsWithRegularRoundsOnceTheCutIsOld(t *testing.T) {
	for _, c := range []struct {
		intervals time.Duration // the age of the last complete cut
		want      string
	}{
		{1, "deletion deletion deletion deletion "},
		{2, "deletion regular deletion regular "},
	} {
		controller := newTerm()
		controller.copiedForDeletion = map[string]bool{}
		controller.pointBegan = time.Now().Add(-c.intervals * controller.interval())

		got := ""
		for range 4 {
			controller.mu.deletions = []*deletion{{topics: []string{"t"}, result: make(chan error, 1)}}
			r := &round{term: controller, next: legacySnapshot(1)}
			r.takeDeletions()
			if r.isForDeletions() {
				got += "deletion "
			} else if !r.hasEnded() {
				got += "regular "
			}
			r.settleDeletions(nil)
		}
		if got != c.want {
			t.Errorf("rounds after %d intervals = %q, want %q", c.intervals, got, c.want)
		}
	}
}

func TestAProblemOfAnUntriedPartitionKeepsTheCut(t *testing.T) {
	next := legacySnapshot(2)
	next.Topics["t"].Partitions[0] = copied(5, 10, minute(1))
	next.Topics["t"].Partitions[0].Problem = "no leader"
	if complete, err := pendingAt().advance(legacySnapshot(1), next, false); complete || err != nil {
		t.Errorf("complete = %t (%v), want a pending cut", complete, err)
	}
}

func TestAnAwaitedPartitionGoesFromTheCutToItsEnd(t *testing.T) {
	pending := pendingAt()
	awaited := &task{state: new(copied(5, 10, minute(1))), wholeAt: minute(3)}
	awaited.request.TopicID = "t"
	awaited.aim(pending, pending.goals("t")[0])

	more := awaited.apply(uploadResponse{State: copied(5, 20, pending.time), Target: 20})
	if q := awaited.request; !more || q.Cut != nil || q.Target != -1 || !q.Time.Equal(minute(3)) {
		t.Fatalf("at the cut: more = %t with %+v, want a request for the end", more, q)
	}
	if got, want := *awaited.reached, (span{5, 20}); got != want {
		t.Errorf("its part of the cut = %v, want %v", got, want)
	}

	if !awaited.apply(uploadResponse{State: copied(5, 25, pending.time), Target: 30, More: true}) {
		t.Error("more before the end = false, want true")
	}
	if awaited.apply(uploadResponse{State: copied(5, 30, minute(3)), Target: 30}) || !awaited.state.isWholeAt(minute(3)) {
		t.Errorf("state at the end = %+v, want a whole one that needs no request", awaited.state)
	}
}

func TestOnlyShortRetentionThreatensABacklog(t *testing.T) {
	const interval, backlog = 100 * time.Second, 500e6
	defaults := map[string]string{"cleanup.policy": "delete", "retention.ms": "604800000", "retention.bytes": "-1"}
	for _, c := range []struct {
		configs map[string]string
		want    bool
	}{
		{nil, false},
		{map[string]string{"retention.ms": "-1"}, false},
		{map[string]string{"retention.ms": "180000"}, true},
		{map[string]string{"retention.ms": "180000", "cleanup.policy": "compact"}, false},
		{map[string]string{"retention.ms": "180000", "cleanup.policy": "compact,delete"}, true},
		{map[string]string{"retention.bytes": "1000000000"}, true},
		{map[string]string{"retention.bytes": "10000000000"}, false},
	} {
		limits := (&snapshot{Defaults: defaults}).retentionOf(&topic{Configs: c.configs})
		if got := limits.threaten(interval, backlog, interval); got != c.want {
			t.Errorf("threatened with %v = %t, want %t", c.configs, got, c.want)
		}
	}
}

func TestAFailedPurgeKeepsTheCutOnlyIfItsTopicWasNotCopiedYet(t *testing.T) {
	for end, want := range map[int64]bool{19: true, 20: false} {
		last := &snapshot{Topics: map[string]*topic{"t": {Name: "t", Partitions: []partition{copied(5, end, minute(1))}}}}
		r := &round{term: newTerm()}
		r.pending, r.cutBegan = pendingAt(), time.Now()
		r.pending.uncopied = findUncopied(r.pending.topics, last)
		r.mu.failedPurges = map[string]time.Time{"t": time.Now(), "newer than the cut": time.Now()}

		if got := r.hasFailedPurge(); got != want {
			t.Errorf("a purge needs the cut at 20, with a copy up to %d = %t, want %t", end, got, want)
		}
	}
}

func TestASecondPurgeLeavesNoCutThatHoldsTheRecordsOfTheFirst(t *testing.T) {
	r := &round{term: newTerm()}
	r.pending, r.cutBegan = pendingAt(), time.Now()
	r.pending.uncopied = map[string]bool{"t": true}
	r.mu.failedPurges = map[string]time.Time{"t": time.Now()}

	awaited := &task{state: new(copied(5, 10, minute(1))), wholeAt: minute(3), mayLeaveCut: true}
	awaited.request.TopicID = "t"
	awaited.aim(r.pending, r.pending.goals("t")[0])
	awaited.apply(uploadResponse{State: copied(5, 20, r.pending.time), Target: 20})
	awaited.apply(uploadResponse{State: copied(25, 30, minute(3)), Target: 30})
	r.noteResult(awaited)
	r.settleLeavers(t.Context())

	if c := awaited.state.Copy; r.pending == nil || c.Start != 5 || c.End != 20 {
		t.Errorf("copy = [%d, %d) with the cut %v, want [5, 20) and the cut still pending", c.Start, c.End, r.pending)
	}
}
