package backup

import (
	"fmt"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// outcome describes what a cluster with the id "new" would restore.
func (s testStore) outcome(q RestoreRequest) string {
	ctx := s.t.Context()
	c, err := chooseBackup(ctx, s.Settings, &q, "new")
	if err != nil {
		return err.Error()
	}
	var plan znode.Restore
	chosen, err := c.choosePoint(ctx, &q, &plan)
	if err != nil {
		return err.Error()
	}
	restored := selectContents(chosen, plan)
	end := restored.partition(wire.TopicPartition{Topic: "t"}).Copy.End
	warnings := append(plan.Warnings, restored.consistencyWarnings(q.Topic == "")...)
	return fmt.Sprintf("%s: snapshot %d up to %d %q", c.name, plan.Snapshot, end, warnings)
}

func atMinute(n int64) Selection { return Selection{Time: minute(n)} }

//race:off spends its time deriving keys
func TestRestoreChoosesItsCut(t *testing.T) {
	s := newStore(t)
	// After an upgrade, the cut of minute 3 is complete at minute 5.
	behind := pointingSnapshot(3, 1, 1)
	behind.Topics["t"].Partitions[0] = copied(0, 25, minute(2))
	s.add("b", legacySnapshot(1), pointingSnapshot(2, 1, 1), behind, pointingSnapshot(5, 5, 3),
		cutSnapshot(6), pointingSnapshot(11, 6, 6))
	expectText(t, s.outcome(RestoreRequest{}), "snapshot 6 up to 60 []")
	expectText(t, s.outcome(RestoreRequest{Selection: atMinute(4)}), "snapshot 5 up to 30 []")
	expectText(t, s.outcome(RestoreRequest{Selection: atMinute(2)}), "snapshot 1 up to 10", "no consistent cut")
	expectText(t, s.outcome(RestoreRequest{Topic: "t"}), "snapshot 11 up to 110 []")
	expectText(t, s.outcome(RestoreRequest{Topic: "t", Selection: atMinute(3)}), "snapshot 5 up to 30 []")

	s.add("b", pointingSnapshot(12, 6, 6))
	expectText(t, s.outcome(RestoreRequest{}), "6m0s older", "--time=2026-01-01T00:06:00.000Z", "--latest")
	expectText(t, s.outcome(RestoreRequest{Selection: atMinute(99)}), "snapshot 6 up to 60 []")
	expectText(t, s.outcome(RestoreRequest{Latest: true}), "snapshot 12 up to 120", "no consistent cut", "00:06:00")

	s.objects.Corrupt("b/" + snapshotKey(6))
	expectText(t, s.outcome(RestoreRequest{Selection: atMinute(99)}), "snapshot 5 up to 30")
}

//race:off spends its time deriving keys
func TestTimeSelectsACutThatTookSeveralRounds(t *testing.T) {
	s := newStore(t)
	s.add("b", pointingSnapshot(5, 5, 1), pointingSnapshot(60, 5, 1)) // those of its earlier rounds have expired
	expectText(t, s.outcome(RestoreRequest{}), "--time=2026-01-01T00:01:00.000Z")
	expectText(t, s.outcome(RestoreRequest{Selection: atMinute(1)}), "snapshot 5 up to 10 []")
	expectText(t, s.outcome(RestoreRequest{Topic: "t", Selection: atMinute(1)}), "snapshot 5 up to 10 []")
	expectText(t, s.outcome(RestoreRequest{Selection: atMinute(0)}), "no snapshot from", "the oldest is from 2026-01-01T00:05:00.000Z")

	s.add("b", pointingSnapshot(3, 0, 0)) // in which the topic is already beyond the cut
	expectText(t, s.outcome(RestoreRequest{Topic: "t", Selection: atMinute(3)}), "snapshot 3 up to 30 []")
}

func TestTopicThatIsDeletedAfterReachingACutStaysInIt(t *testing.T) {
	pending, next := pendingAt(), legacySnapshot(4)
	_, err := pending.advance(legacySnapshot(1), legacySnapshot(2), true)
	must(t, err)
	next.Topics["t"].DeletedAt = minute(4)
	next.Topics["late"] = &topic{Name: "late", DeletedAt: minute(4)}
	_, err = pending.advance(legacySnapshot(3), next, true)
	must(t, err)
	pending.record(next)
	s := newStore(t)
	s.add("b", next)
	expectText(t, s.outcome(RestoreRequest{Selection: atMinute(3)}), "snapshot 4 up to 20", `left out of it: late"`)
}

func TestOldCutIsTakenIfNothingIsNewer(t *testing.T) {
	s, idle := newStore(t), pointingSnapshot(60, 1, 1)
	idle.Topics["t"].Partitions[0] = copied(0, 10, minute(60))
	s.add("b", cutSnapshot(1), idle)
	expectText(t, s.outcome(RestoreRequest{}), "snapshot 1 up to 10 []")
}

func TestBackupWithoutACutNeedsLatest(t *testing.T) {
	s := newStore(t)
	s.add("b", pointingSnapshot(1, 0, 0))
	expectText(t, s.outcome(RestoreRequest{}), "no complete cut", "--latest")
	expectText(t, s.outcome(RestoreRequest{Latest: true}), "snapshot 1 up to 10", "there is no complete cut")
}

func TestRestoreNamesWhatACutDoesNotPromise(t *testing.T) {
	s, taken := newStore(t), cutSnapshot(1)
	taken.Topics["t"].Filling = true
	taken.Topics["t"].Cut[0].Start = 5
	taken.Topics["t"].Offsets = []groupOffset{offsetOf("idle", 4), offsetOf("busy", 5)}
	s.add("b", taken)
	expectText(t, s.outcome(RestoreRequest{}), `transactions may be torn: t"`, `in between: idle in t-0"`)
}

//race:off spends its time deriving keys
func TestDrillIsNotOfferedAsABackup(t *testing.T) {
	empty := cutSnapshot(2)
	empty.Topics = nil
	unfinished := cutSnapshot(2)
	unfinished.Restoring = []string{wholeCluster}
	for name, drill := range map[string]*snapshot{"empty": empty, "unfinished": unfinished} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t)
			s.add("original", cutSnapshot(1))
			s.add("drill", drill)
			expectText(t, s.outcome(RestoreRequest{}), "original: snapshot 1")
			expectText(t, s.outcome(RestoreRequest{Topic: "t"}), "original: snapshot 1")
		})
	}
	s := newStore(t)
	s.add("drill", unfinished)
	named := Selection{Backup: "drill"}
	expectText(t, s.outcome(RestoreRequest{Selection: named}), "was itself being restored", "--latest")
	expectText(t, s.outcome(RestoreRequest{Selection: named, Latest: true}), "snapshot 2", "only a part")
}

func TestClusterWithTheOriginalsIDIsToldWhatToDo(t *testing.T) {
	s, original := newStore(t), cutSnapshot(1)
	original.ClusterID = "new"
	s.add("b", original)
	expectText(t, s.outcome(RestoreRequest{}), "remove their data", "another CLUSTER_ID")
}

func TestExcludedTopicIsNotTakenForATypo(t *testing.T) {
	s, last := newStore(t), cutSnapshot(1)
	last.Excluded = []string{"scratch"}
	s.add("b", last)
	expectText(t, s.outcome(RestoreRequest{Topic: "scratch"}), "backup.exclude.topics leaves it out")
	expectText(t, s.outcome(RestoreRequest{Topic: "typo"}), "see barnabas backup list")
	listings, err := s.List(t.Context(), Selection{})
	must(t, err)
	expectText(t, fmt.Sprint(listings[0].Excluded), "scratch")
}

func TestATimeWithoutASnapshotKeepsItsMilliseconds(t *testing.T) {
	err := noSnapshotBy(minute(1).Add(631*time.Millisecond), minute(2))
	expectText(t, err.Error(), ":00.631Z or earlier")
}
