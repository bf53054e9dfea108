package backup

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/bucket/memory"
)

// tenChunks returns a backup whose topic t has the offsets [start, 100), and ten chunks from offset 0 on.
func tenChunks(t *testing.T, start int64) (s testStore, a *archive, last *snapshot, keys []string) {
	s, last = newStore(t), cutSnapshot(10)
	last.Topics["t"].Partitions[0].Copy.Start = start
	a = s.add("b", cutSnapshot(9), last)
	for seq := range int64(10) {
		keys = append(keys, "b/"+addChunk(t, a, seq+1).key())
	}
	return s, a, last, keys
}

func TestVerifyNamesEachBadObject(t *testing.T) {
	s, _, _, keys := tenChunks(t, 0)
	verify := func() Verification {
		results, err := s.Verify(t.Context(), Selection{})
		must(t, err)
		return results[0]
	}
	if v := verify(); v.Objects != 12 || len(v.Bad) > 0 || v.Error != "" || len(v.Warnings) > 0 {
		t.Fatalf("%+v", v)
	}
	s.objects.Corrupt("b/" + snapshotKey(9))
	s.objects.Corrupt(keys[0])
	must(t, s.objects.Delete(t.Context(), keys[4]))
	must(t, s.objects.Delete(t.Context(), keys[9]))
	v := verify()
	expectText(t, fmt.Sprint(len(v.Bad), v.Bad), "4 [snapshots/", "offsets 0 to 9: topics/t/0/run/",
		"offsets 40 to 49: the object is missing", "offsets 90 to 99: the object is missing")

	s.objects.SetFaults(func(_ memory.Op, key string) memory.Fault {
		if key == keys[2] {
			return memory.Fault{Err: fmt.Errorf("access denied")}
		}
		return memory.Fault{}
	})
	expectText(t, verify().Error, "access denied")
}

func TestRereadingKeepsItsBudgetAndItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, a, last, keys := tenChunks(t, 20)
		s.objects.Corrupt(keys[0]) // its records have left the log
		s.objects.Corrupt(keys[7])
		var reads atomic.Int32
		s.objects.SetFaults(func(op memory.Op, key string) memory.Fault {
			if op == memory.Get && strings.Contains(key, topicsPrefix) {
				reads.Add(1)
			}
			return memory.Fault{}
		})
		const threeAnHour = 3 * 24 * minRereadCost
		again := newRereader(threeAnHour, place{}, time.Now())
		sweep := func(want string) sweepResult {
			t.Helper()
			r := a.sweep(t.Context(), last, time.Hour, false, again)
			must(t, r.err)
			got := fmt.Sprintf("%d reads, %d to copy again, %d lost", reads.Swap(0), len(r.incomplete), len(r.corrupt))
			expectText(t, got, want)
			return r
		}
		sweep("3 reads, 0 to copy again, 1 lost")
		sweep("0 reads")
		<-time.After(time.Hour)
		before := sweep("3 reads, 0 to copy again, 1 lost")
		again = newRereader(threeAnHour, *before.reread, time.Now()) // another controller
		sweep("3 reads, 1 to copy again")
		<-time.After(time.Hour)
		if r := sweep("1 reads, 0 to copy again"); *r.reread != (place{}) {
			t.Errorf("the next pass begins at %+v", *r.reread)
		}
		again = newRereader(0, place{}, time.Now())
		sweep("0 reads")
	})
}

//race:off spends its time deriving keys
func TestVerifyLeavesOutABackupThatBeganAfterTheTime(t *testing.T) {
	s, _, _, _ := tenChunks(t, 0)
	s.add("later", cutSnapshot(20), cutSnapshot(21))
	verify := func(at int64) []Verification {
		results, err := s.Verify(t.Context(), atMinute(at))
		must(t, err)
		return results
	}
	if results := verify(10); len(results) != 1 || results[0].Name != "b" || results[0].Error != "" {
		t.Errorf("%+v", results)
	}
	if results := verify(1); len(results) != 2 || results[0].Error == "" {
		t.Errorf("before both: %+v", results)
	}
	s.objects.Corrupt("later/" + snapshotKey(20))
	if results := verify(10); len(results) != 2 || len(results[1].Bad) != 1 {
		t.Errorf("with a snapshot of unknown time: %+v", results)
	}
}
