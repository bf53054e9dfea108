package storage

import (
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// sighting is what another replica can learn from a log at one moment.
type sighting struct {
	state   wire.Compaction
	records string
}

// watchCleaner calls work, and looks at the log after each expiry is recorded and each segment is replaced.
func (r *testReplica) watchCleaner(work func()) (seen []sighting) {
	look := func() { seen = append(seen, sighting{r.l.Compaction(), contents(r.t, r.l)}) }
	r.m.o.MayExpireTombstones = func(wire.TopicPartition) bool { look(); return true }
	replaceFS(r.t, r.l.dir(), vfs.NewFaulty(r.fs, func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpOpen && strings.HasSuffix(name, layout.LogSuffix+layout.CleanedSuffix) {
			look()
		}
		return nil
	}))
	look()
	work()
	look()
	return seen
}

// wantNoticed fails if a replica could copy a record, miss the tombstone or marker that it
// needs, and see no change of Expired, which is all that older releases compare.
func wantNoticed(t *testing.T, seen []sighting, record, needs string) {
	t.Helper()
	if last := seen[len(seen)-1].records; strings.Contains(last, needs) {
		t.Errorf("%s has not expired: %s", needs, last)
	}
	for i, then := range seen {
		if then.state.Cleaned < then.state.Expired {
			t.Errorf("the log reports %+v", then.state)
		}
		for _, now := range seen[i:] {
			if strings.Contains(then.records, record) && !strings.Contains(now.records, needs) && now.state.Expired == then.state.Expired {
				t.Fatalf("a copy keeps %s without %s: the log goes from %+v to %+v", record, needs, then, now)
			}
		}
	}
}

// The log has an old value from one leader, and its tombstone with a delete horizon from the next.
func TestATombstoneExpiresOnlyAfterTheValuesThatItDeletes(t *testing.T) {
	r := newTestReplica(t, unmerged...)
	r.l.SetConfig(topicConfig(t, "cleanup.policy", "compact"))
	keyed(t, r.l, record.BatchOptions{}, 1, "deleted", "1")
	keyed(t, r.l, record.BatchOptions{DeleteHorizon: 1}, 1, "deleted", "-")
	roll(t, r.l)
	keyed(t, r.l, record.BatchOptions{}, 1, "kept", "1")
	roll(t, r.l)
	r.l.SetConfig(topicConfig(t, unmerged...))
	wantNoticed(t, r.watchCleaner(func() { cleanAll(t, r.m) }), "0:deleted=1", "1:deleted=-")
}

func TestTheExpiryOfAMarkerBelowAnEarlierExpiryIsReported(t *testing.T) {
	r := newTestReplica(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "delete.retention.ms", "0")
	write := func(kv ...string) {
		keyed(t, r.l, record.BatchOptions{}, 1, kv...)
		roll(t, r.l)
		cleanAll(t, r.m)
		r.c.advance(time.Second)
	}
	for i, key := range []string{"first", "second"} {
		keyed(t, r.l, record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: 1, Sequence: int32(i)}}, 1, key, "1")
		mark(t, r.l, 1, true)
	}
	write("deleted", "-")
	if write("other", "1"); r.l.Compaction().Expired != 5 {
		t.Fatalf("compaction state = %+v, want Expired 5", r.l.Compaction())
	}
	wantNoticed(t, r.watchCleaner(func() {
		for range 3 {
			write("first", "2")
		}
	}), "0:first=1", "1:marker")
}

func TestRetainedTombstonesExpireWithoutAppends(t *testing.T) {
	for _, denied := range []int{1, 2} { // the second question follows the record of the expiry
		r := newTestReplica(t, "cleanup.policy", "compact", "delete.retention.ms", "0")
		asked, held := 0, true
		r.m.o.MayExpireTombstones = func(wire.TopicPartition) bool { asked++; return !held || asked < denied }
		for _, kv := range [][]string{{"deleted", "1", "deleted", "-"}, {"kept", strings.Repeat("1", 100)}} {
			keyed(t, r.l, record.BatchOptions{}, 1, kv...)
			roll(t, r.l)
			cleanAll(t, r.m)
			r.c.advance(time.Minute)
		}
		if got := contents(t, r.l); !strings.HasPrefix(got, "1:deleted=-") {
			t.Fatalf(`records = %q, want them to begin with the tombstone "1:deleted=-"`, got)
		}
		held = false
		wantNoticed(t, r.watchCleaner(func() { cleanAll(t, r.m) }), "deleted=1", "deleted=-")
	}
}

// An unclean election has ended the copy.
func TestALeaderInheritsNoCompactionOfItsOwnRecords(t *testing.T) {
	r := newTestReplica(t, "cleanup.policy", "compact")
	must(t, r.l.InheritCompaction(wire.Compaction{Expired: 50, Cleaned: 100}))
	_, err := r.l.AppendFollower(plain(t, 2, 1, "v"))
	must(t, err)
	want := wire.Compaction{Expired: 2, Cleaned: 2}
	if got := r.l.CompactionForPeer(true); got != want {
		t.Errorf("before its first append the leader reports %+v", got)
	}
	keyed(t, r.l, record.BatchOptions{}, 1, "a", "1", "a", "-")
	if r.restart(func() {}); r.l.Compaction() != want {
		t.Errorf("the leader reports %+v", r.l.Compaction())
	}
}

// The copy removes tombstones together with the values that they delete.
func TestNoStateIsReportedWhileAWholeLogCopyIsSwappedIn(t *testing.T) {
	r, peer := tableReplica(t, 3, false), tableReplica(t, 3, true)
	r.removeSegments(12)
	var asking sync.WaitGroup
	states := make(chan wire.Compaction, 1000)
	replaceFS(t, r.l.dir(), vfs.NewFaulty(r.fs, func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpRename && strings.HasSuffix(name, layout.SwapSuffix) {
			asking.Go(func() { states <- r.l.CompactionForPeer(false) })
			runtime.Gosched()
		}
		return nil
	}))
	must(t, r.repairFrom(peer))
	asking.Wait()
	if close(states); len(states) == 0 {
		t.Fatal("no segment was replaced")
	}
	for state := range states {
		if want := r.l.Compaction(); state != want {
			t.Fatalf("the log reported %+v on its way to %+v", state, want)
		}
	}
}

func TestAWholeLogCopyThatRemovesAMarkerIsReported(t *testing.T) {
	r, peer := tableReplica(t, 3, true), tableReplica(t, 3, true)
	for _, x := range []*testReplica{r, peer} {
		x.l.SetConfig(topicConfig(t, "cleanup.policy", "compact"))
		keyed(t, x.l, record.BatchOptions{}, 1, "other", "1")
		roll(t, x.l)
		x.compact(1)
	}
	r.removeSegments(3)
	before := r.l.Compaction()
	if must(t, r.repairFrom(peer)); !r.l.Compaction().MayHaveExpiredSince(before) {
		t.Errorf("the log still reports %+v, although the peer may have removed other markers below that", before)
	}
}

func TestADeleteHorizonCountsFromTheClustersTime(t *testing.T) {
	const behind = 30 * 24 * time.Hour
	r := newTestReplica(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "delete.retention.ms", "3600000")
	write := func(kv ...string) string {
		keyed(t, r.l, record.BatchOptions{}, 1, kv...)
		roll(t, r.l)
		cleanAll(t, r.m)
		return contents(t, r.l)
	}
	r.l.dir().stamp = func(now time.Time) time.Time { return now.Add(behind) }
	write("deleted", "1", "deleted", "-")

	r.l.dir().stamp = func(now time.Time) time.Time { return now }
	r.c.advance(behind) // the clock is corrected
	if got := write("kept", "1"); !strings.Contains(got, "deleted=-") {
		t.Errorf("records = %s, want the tombstone", got)
	}
	r.c.advance(2 * time.Hour)
	if got := write("kept", "2"); strings.Contains(got, "deleted=-") {
		t.Errorf("records after delete.retention.ms = %s, want no tombstone", got)
	}
}
