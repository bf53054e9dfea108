package backup

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/bucket/memory"
	"barnabas/internal/protocol/record"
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
		t.Fatalf("verification of the intact backup = %+v, want 12 objects and no findings", v)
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

func TestVerifyRejectsWhatARestoreCannotAppend(t *testing.T) {
	batches := func(first, end int64) []byte { return chunkOf(partitionID{"t", 0}, first, end, 1).data }
	flipped := batches(10, 20)
	flipped[len(flipped)-2] ^= 1
	wide := record.NewBuilder(record.BatchOptions{BaseOffset: 9})
	wide.KeepLastOffset(19)
	overlapping, err := wide.Build()
	must(t, err)
	undecodable, err := record.BuildMessageSet(1, record.None, record.Message{Offset: 19, Value: []byte("not gzip")})
	must(t, err)
	const attributesAt = 17
	undecodable[attributesAt] = byte(record.Gzip)
	record.Batch(undecodable).UpdateCRC()

	for name, c := range map[string]struct {
		data  []byte // of the offsets [10, 20)
		cause string
	}{
		"a wrong CRC":            {flipped, "stored crc"},
		"offsets out of order":   {slices.Concat(batches(15, 17), batches(12, 20)), "out of order"},
		"an early end":           {batches(10, 15), "no batch between offsets 15 and 20"},
		"no batch":               {[]byte("text"), "no batch between offsets 10 and 20"},
		"an overlap":             {overlapping, "overlaps"},
		"an undecodable message": {undecodable, "cannot be restored"},
	} {
		s := newStore(t)
		a := s.add("b", cutSnapshot(2))
		addChunk(t, a, 1)
		must(t, loaded{chunk{"t", 0, "run", 10, 20, 2, checksum(c.data), false}, c.data}.write(t.Context(), a.store))

		results, err := s.Verify(t.Context(), Selection{})
		must(t, err)
		if bad := results[0].Bad; len(bad) != 1 || bad[0].First != 10 || !strings.Contains(bad[0].String(), c.cause) {
			t.Errorf("%s: bad objects = %v, want one from offset 10 with %q", name, bad, c.cause)
		}
	}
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
		t.Errorf("verifications at minute 10 = %+v, want only backup b, without an error", results)
	}
	if results := verify(1); len(results) != 2 || results[0].Error == "" {
		t.Errorf("before both: %+v", results)
	}
	s.objects.Corrupt("later/" + snapshotKey(20))
	if results := verify(10); len(results) != 2 || len(results[1].Bad) != 1 {
		t.Errorf("with a snapshot of unknown time: %+v", results)
	}
}
