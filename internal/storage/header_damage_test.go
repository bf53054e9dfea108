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

func TestARaisedLastBatchIsFetchedAgainAndACopiedGapKept(t *testing.T) {
	for _, tc := range []struct {
		replicated bool
		last       int64
		mask       byte
		end        int64
	}{
		{true, 4, 0, 6},
		{true, 4, 1, 4},
		{true, 4, 8, 4},
		{true, 12, 0, 14}, // the same bytes, from the leader
		{false, 4, 8, 14}, // there is no other copy
	} {
		t.Run(fmt.Sprint(tc), func(t *testing.T) {
			r := newTestReplica(t)
			r.l.SetReplicated(tc.replicated)
			r.follow(0)
			r.l.maintenance.Lock()
			end, err := r.l.syncHeld(nil)
			must(t, err)
			must(t, r.l.raiseMark(0, end))
			r.l.maintenance.Unlock()
			r.follow(2, tc.last)
			want := r.bytes()
			loss := r.crash(func() {
				patch(t, r.fs, segmentFile(0), func(b []byte) []byte { b[len(b)/3*2+7] ^= tc.mask; return b })
			})
			if r.l.EndOffset() != tc.end || (loss.Reason != "") != (tc.end == 4) {
				t.Fatalf("the log ends at offset %d, want %d; %+v", r.l.EndOffset(), tc.end, loss)
			}
			if tc.end == 4 {
				if r.follow(4); !bytes.Equal(r.bytes(), want) {
					t.Error("the log differs from the leader's")
				}
			}
		})
	}
}
