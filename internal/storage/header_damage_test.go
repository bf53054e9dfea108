package storage

import (
	"bytes"
	"fmt"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// follow appends a batch of two records at each offset, as a follower.
func (r *testReplica) follow(bases ...int64) {
	for _, base := range bases {
		_, err := r.l.AppendFollower(batch(r.t, record.BatchOptions{BaseOffset: base}, 2, 1000, "v"))
		must(r.t, err)
	}
}

// crash kills the process, changes the files and starts again.
func (r *testReplica) crash(change func()) Loss {
	disk := r.fs.CrashClone(vfs.KillProcess, nil)
	must(r.t, r.m.Close())
	r.fs = disk
	change()
	o := options(r.t, r.fs, r.c)
	survey, err := TakeSurvey(o.FS, o.Dirs, o.BootID)
	must(r.t, err)
	r.m = open(r.t, o)
	r.l, _ = r.m.Log(tp0)
	must(r.t, r.l.ready())
	return survey.Loss(r.m, tp0, wire.UUID{})
}

// dropDoubtfulTail is what a follower does before it fetches.
func (r *testReplica) dropDoubtfulTail() {
	_, err := r.l.DropDoubtfulTail()
	must(r.t, err)
}

func TestARaisedLastBatchIsFetchedAgain(t *testing.T) {
	for name, prepare := range map[string]func(*testReplica){
		"never synced": func(r *testReplica) { r.follow(0, 2, 4) },
		"raised to the mark": func(r *testReplica) {
			r.l.SetReplicated(true)
			r.follow(0, 2, 4)
			must(t, r.l.checkpoint())
		},
		"truncated":    func(r *testReplica) { r.follow(0, 2, 4); must(t, r.l.TruncateTo(4)); r.follow(4) },
		"copied a gap": func(r *testReplica) { r.follow(0, 10, 12) },
	} {
		for _, by := range []int64{1, 2, 8} {
			t.Run(fmt.Sprint(name, " ", by), func(t *testing.T) {
				r := newTestReplica(t)
				prepare(r)
				want, last := r.bytes(), r.l.EndOffset()-2
				loss := r.crash(func() { r.moveBatch(2, by) })
				for range 2 {
					end, err := r.l.LogEnd()
					if must(t, err); r.l.EndOffset() != last+2+by || end.Offset != last || loss.Reason == "" {
						t.Fatalf("the log ends at offset %d and reports %d; %+v", r.l.EndOffset(), end.Offset, loss)
					}
					r.restart(func() {})
				}
				r.dropDoubtfulTail()
				if r.follow(last); !bytes.Equal(r.bytes(), want) {
					t.Error("the log differs from the leader's")
				}
			})
		}
	}
}

func TestALastBatchAfterARealGapIsKept(t *testing.T) {
	for name, prepare := range map[string]func(*testReplica){
		"copied": func(r *testReplica) { r.follow(0, 2, 12) },
		"truncated into it": func(r *testReplica) {
			r.follow(0, 2, 20)
			must(t, r.l.TruncateTo(12))
			appendPlain(t, r.l, 2, 1000, "v")
		},
	} {
		r := newTestReplica(t)
		prepare(r)
		loss := r.crash(func() {})
		if r.dropDoubtfulTail(); r.l.EndOffset() != 14 || loss.Reason != "" {
			t.Errorf("%s: the log ends at offset %d; %+v", name, r.l.EndOffset(), loss)
		}
	}
}
