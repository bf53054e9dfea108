package backup

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/zk/znode"
)

func writtenBy(writer string, seq int64) *snapshot {
	s := cutSnapshot(seq)
	s.Writer = writer
	return s
}

func TestANumberIsGivenOutOnce(t *testing.T) {
	own, err := withAnnouncement(znode.Backup{}, &snapshot{}, writtenBy("a", 1))
	must(t, err)
	for _, writer := range []string{"a", "b"} {
		if _, err := withAnnouncement(own, &snapshot{}, writtenBy(writer, 1)); !errors.Is(err, errNumberTaken) {
			t.Errorf("announcing a taken number as writer %s: error = %v, want errNumberTaken", writer, err)
		}
	}
}

func TestFailedWritesDoNotHideACopyOfTheCluster(t *testing.T) {
	own := znode.Backup{Seq: 11, Writers: []string{"old"}} // release 0.4.0 has begun 11
	parent := writtenBy("older", 10)
	var err error
	for seq := int64(12); seq <= 20; seq++ {
		own, err = withAnnouncement(own, parent, writtenBy("new", seq))
		must(t, err)
	}
	for s, want := range map[*snapshot]bool{
		writtenBy("oldest", 9): true,
		parent:                 true,
		writtenBy("old", 11):   true,
		writtenBy("new", 15):   true,
		writtenBy("copy", 10):  false,
		writtenBy("copy", 15):  false,
		writtenBy("old", 12):   false, // this cluster is the copy
		writtenBy("new", 21):   false,
	} {
		if wasAnnounced(own, s) != want {
			t.Errorf("snapshot %d by %s: want %v", s.Seq, s.Writer, want)
		}
	}
	own, err = withAnnouncement(own, writtenBy("new", 20), writtenBy("new", 21))
	if err != nil || len(own.Announced) != 1 {
		t.Errorf("former writers stay in the znode: %v, %v", own.Announced, err)
	}
}

func TestACopyIsFoundWithoutConditionalWrites(t *testing.T) {
	ctx := t.Context()
	first := writtenBy("a", 1)
	a := newStore(t).add("b", first)
	own, err := withAnnouncement(znode.Backup{}, &snapshot{}, first)
	must(t, err)
	checkListing := func() error {
		all, err := a.list(ctx)
		must(t, err)
		return a.checkAllAnnounced(ctx, all, own)
	}
	must(t, errors.Join(a.checkSuccession(ctx, first, 2), checkListing()))

	for _, seq := range []int64{2, 1} { // the copy takes the next number, or overwrites the last
		must(t, bucket.DeleteAll(ctx, a.store, snapshotsPrefix))
		if seq == 2 {
			must(t, a.write(ctx, first))
		}
		must(t, a.write(ctx, writtenBy("copy", seq)))
		if err := a.checkSuccession(ctx, first, 2); !errors.Is(err, bucket.ErrConflict) {
			t.Errorf("the copy has written %d: %v", seq, err)
		}
		if err := checkListing(); err == nil || !strings.Contains(err.Error(), "another copy of this cluster") {
			t.Errorf(`listing after the copy has written %d: error = %v, want "another copy of this cluster"`, seq, err)
		}
	}
}

func TestNothingExpiresByASnapshotThatArrivedLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		child := func(seq, parent int64) *snapshot {
			s := cutSnapshot(seq)
			s.Parent = parent
			return s
		}
		a := newStore(t).add("b", child(1, 0), child(2, 1))
		expireAfter := func(last *snapshot) *snapshot {
			<-time.After(time.Hour)
			must(t, a.write(t.Context(), last))
			oldest, _, err := a.expireSnapshots(t.Context(), last, time.Minute)
			must(t, err)
			return oldest
		}
		if oldest := expireAfter(child(3, 1)); oldest != nil {
			t.Errorf("snapshot %d decides what expires, although 3 does not build on it", oldest.Seq)
		}
		if oldest := expireAfter(child(4, 3)); oldest == nil || oldest.Seq != 3 {
			t.Errorf("the oldest snapshot is %+v, want 3", oldest)
		}
	})
}
