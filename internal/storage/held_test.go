package storage

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/internal/sys/vfs"
)

// wantKept checks the .cut files after they have had time to expire, before and after a restart.
func (r *testReplica) wantKept(want []byte) {
	r.t.Helper()
	for range 2 {
		for range 2 {
			r.m.Tick(r.c.advance(keepTruncated + time.Hour))
		}
		if got := r.cutFiles(); !bytes.Equal(got, want) {
			r.t.Fatalf("%d bytes are kept, want %d", len(got), len(want))
		}
		r.reload()
	}
}

func keepingReplica(t *testing.T) *testReplica {
	r := filledReplica(t)
	r.l.SetConfig(topicConfig(t, "retention.ms", "-1"))
	return r
}

func TestAForeignActiveSegmentIsKeptUntilItsRecordsAreBack(t *testing.T) {
	data := otherSegment(t, 80, 10, "other")
	for name, c := range map[string]struct{ appended, kept []byte }{
		"nothing":       {nil, data},
		"other records": {otherSegment(t, 80, 10, "new"), data},
		"its records":   {readFile(t, filledReplica(t).fs, segmentFile(80)), nil},
	} {
		t.Run(name, func(t *testing.T) {
			r := keepingReplica(t)
			r.restart(func() { r.overwrite(80, data) })
			if must(t, r.l.ready()); c.appended != nil {
				_, err := r.l.AppendFollower(c.appended)
				must(t, err)
			}
			if r.m.Tick(r.c.advance(time.Hour)); !bytes.Equal(r.cutFiles(), data) {
				t.Fatal("the file is gone at once")
			}
			r.wantKept(c.kept)
		})
	}
}

func TestAForeignActiveSegmentIsKeptOnAFullDisk(t *testing.T) {
	r, data := filledReplica(t), otherSegment(t, 80, 10, "other")
	must(t, r.m.Close())
	r.overwrite(80, data)
	if r = r.reopenedOn(r.fs, &filling{FS: r.fs}); r.l.EndOffset() != 80 || !bytes.Equal(r.cutFiles(), data) {
		t.Errorf("the log ends at %d; %d bytes are kept", r.l.EndOffset(), len(r.cutFiles()))
	}
}

func TestACrashKeepsAForeignActiveSegment(t *testing.T) {
	r, data := filledReplica(t), otherSegment(t, 80, 10, "other")
	must(t, r.m.Close())
	r.overwrite(80, data)
	var crashes []*vfs.Mem
	r.reopenedOn(r.fs, vfs.NewFaulty(r.fs, func(vfs.Op, string, int) error {
		crashes = append(crashes, r.fs.CrashClone(vfs.KillProcess, nil))
		return nil
	}))
	for i, disk := range crashes {
		if after := r.reopenedOn(disk, disk); after.l.EndOffset() != 80 || !bytes.Equal(after.cutFiles(), data) {
			t.Errorf("crash %d: the log ends at %d; %d bytes are kept", i, after.l.EndOffset(), len(after.cutFiles()))
		}
	}
}

func TestAForeignInactiveSegmentIsKeptUntilItsLossIsAccepted(t *testing.T) {
	r, data := keepingReplica(t), otherSegment(t, 20, 10, "other")
	r.restart(func() { r.overwrite(20, data) })
	r.scrub()
	if r.wantKept(nil); !bytes.Equal(readFile(t, r.fs, segmentFile(20)), data) {
		t.Fatal("the segment has changed")
	}
	r.acceptLoss(20, 40, 0)
	must(t, r.repairFrom())
	r.wantKept(nil)
}

func TestAnAddedSegmentIsKept(t *testing.T) {
	r, data := keepingReplica(t), otherSegment(t, 22, 10, "other")
	r.restart(func() { r.overwrite(22, data) })
	must(t, r.l.ready())
	r.wantKept(data)
}

func TestAnAddedSegmentThatEndsAtTheLogEndDisplacesNothing(t *testing.T) {
	for _, c := range []struct {
		start, base int64
		listed      bool
	}{{0, 70, false}, {0, 50, false}, {0, 90, false}, {40, 30, false}, {40, 30, true}, {80, 70, false}, {80, 90, false}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			r, added := filledReplica(t), otherSegment(t, c.base, (100-c.base)/2, "other")
			must(t, r.l.RaiseStartOffset(c.start))
			r.m.Tick(r.c.advance(time.Hour))
			want := contents(t, r.l)
			r.restart(func() {
				if r.overwrite(c.base, added); !c.listed {
					removeMatching(t, r.fs, manifestFile+"*")
				}
				must(t, r.fs.SetModTime(part, time.Unix(1<<32, 0)))
			})
			r.scrub()
			r.reload()
			if r.wantDamage(""); contents(t, r.l) != want || !bytes.Equal(r.cutFiles(), added) {
				t.Errorf("the log has %s", contents(t, r.l))
			}
		})
	}
}

func TestAnAcceptedLossIsNoRepair(t *testing.T) {
	r := filledReplica(t)
	r.removeSegments(20, 60)
	r.acceptLoss(20, 40, 0)
	if err := r.repairFrom(); err == nil {
		t.Fatal("the second range has no copy")
	}
	must(t, r.repairFrom(filledReplica(t)))
	if s := r.m.DamageStats(); s.Repaired != 1 || s.LostOffsets != 20 {
		t.Errorf("%+v", s)
	}
}

// A reassignment or a move between log directories needs no operator.
func TestAHeldFileOutlivesItsPartitionDirectory(t *testing.T) {
	r, data := keepingReplica(t), otherSegment(t, 80, 10, "other")
	r.restart(func() { r.overwrite(80, data) })
	must(t, r.l.ready())
	must(t, r.m.Delete(tp0))
	r.m.Tick(r.c.advance(2 * keepTruncated))
	var kept []byte
	for name := range list(t, r.fs, "/d") {
		if isDeleteDir(name) {
			t.Error(name, "is left")
		} else if strings.HasSuffix(name, cutSuffix) {
			kept = append(kept, readFile(t, r.fs, "/d/"+name)...)
		}
	}
	if !bytes.Equal(kept, data) {
		t.Errorf("%d bytes are kept", len(kept))
	}
}
