package backup

import (
	"strings"
	"testing"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/bucket/memory"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectText(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("the text lacks %q:\n%v", part, got)
		}
	}
}

// minute returns a time at which snapshots are taken. Snapshot n is from minute n.
func minute(n int64) time.Time { return time.Date(2026, 1, 1, 0, int(n), 0, 0, time.UTC) }

// copied returns a partition whose copy has the offsets [start, end).
func copied(start, end int64, at time.Time) partition {
	runs := []run{{ID: "run", First: 0, End: end}}
	return partition{Copy: logCopy{Began: minute(0), Start: start, End: end, Runs: runs, Bytes: end}, CompleteAt: at}
}

// legacySnapshot returns one without cuts. Its topic t, of that id, has 10 records for each minute.
func legacySnapshot(seq int64) *snapshot {
	t := &topic{Name: "t", Partitions: []partition{copied(0, 10*seq, minute(seq))}}
	return &snapshot{
		Seq: seq, ClusterID: "old", Time: minute(seq), MetadataAt: minute(seq), Topics: map[string]*topic{"t": t},
	}
}

// pointingSnapshot returns one whose last complete cut is that of snapshot pointSeq, from minute cutMinute.
func pointingSnapshot(seq, pointSeq, cutMinute int64) *snapshot {
	s := legacySnapshot(seq)
	s.MaxLagMs = (5 * time.Minute).Milliseconds()
	s.Point = &point{}
	if pointSeq > 0 {
		s.Point = &point{pointSeq, minute(cutMinute), minute(cutMinute)}
	}
	if seq == pointSeq {
		s.Topics["t"].Cut = []span{{0, 10 * cutMinute}}
	}
	return s
}

func cutSnapshot(seq int64) *snapshot { return pointingSnapshot(seq, seq, seq) }

type testStore struct {
	*Settings
	objects *memory.Store
	t       *testing.T
}

func newStore(t *testing.T) testStore {
	objects := memory.New()
	return testStore{&Settings{Store: objects, Location: "memory", Secret: "0123456789abcdef", KeyIterations: 1}, objects, t}
}

// add writes snapshots into the backup of a name.
func (s testStore) add(name string, snapshots ...*snapshot) *archive {
	a, err := s.open(name)
	must(s.t, err)
	must(s.t, bucket.Claim(s.t.Context(), a.store, snapshots[0].ClusterID))
	for _, snapshot := range snapshots {
		must(s.t, a.write(s.t.Context(), snapshot))
	}
	return a
}
