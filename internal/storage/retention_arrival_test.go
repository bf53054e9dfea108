package storage

import (
	"syscall"
	"testing"
	"time"

	"barnabas/internal/sys/vfs"
)

// backfill commits a record of an age, which arrives now.
func (r *rollingLog) backfill(age time.Duration) {
	appendPlain(r.t, r.l, 1, r.c.Now().Add(-age).UnixMilli(), "old")
	r.l.SetHighWatermark(r.l.EndOffset())
	must(r.t, r.fs.SetModTime(r.l.segments.Active().Path(), r.c.Now()))
}

func TestRecordsThatHaveExpiredOnArrivalAreKept(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct{ age, kept time.Duration }{
		"a backfill":               {30 * day, day},
		"as old as the retention":  {day, time.Hour},
		"half as old as retention": {day / 2, day / 2},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollingLog(t, "t", "retention.ms", "86400000")
			r.backfill(c.age)
			r.wantBases(0)

			r.reopen()
			r.c.advance(c.kept - time.Minute)
			must(t, r.l.ready())
			r.l.SetHighWatermark(1)
			r.wantBases(0)
			if expired, _, _ := r.l.splitExpired(r.l.Config()); len(expired) > 0 {
				t.Errorf("segments that reports call expired = %d, want 0", len(expired))
			}

			r.c.advance(time.Minute)
			r.wantBases(1)
		})
	}
}

func TestTheArrivalOfABackfillDelaysNothingElse(t *testing.T) {
	for name, change := range map[string]func(*rollingLog){
		"a disk that is low on space": func(r *rollingLog) { r.disk.free.Store(lowDiskFree) },
		"a file from a clock that was far ahead": func(r *rollingLog) {
			must(r.t, r.fs.SetModTime(r.l.segments.Active().Path(), r.c.Now().Add(2*time.Hour)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollingLog(t, "t", "retention.ms", "86400000")
			r.backfill(1000 * time.Hour)
			r.wantBases(0)

			change(r)
			r.check()
			r.wantBases(1)
		})
	}
}

func TestABackfillWhoseArrivalCannotBeReadIsKept(t *testing.T) {
	r := newRollingLog(t, "t", "retention.ms", "86400000")
	r.backfill(1000 * time.Hour)
	healthy, path := r.disk.FS, r.l.segments.Active().Path()
	r.disk.FS = vfs.NewFaulty(healthy, func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpStat && name == path {
			return syscall.ENOMEM
		}
		return nil
	})
	r.check()

	r.disk.FS = healthy
	r.wantBases(0)
}

func TestOnlyLocalRetentionPassesABackfill(t *testing.T) {
	for _, uncommitted := range []bool{false, true} {
		r := newRollingLog(t, "t", "retention.ms", "86400000")
		r.backfill(1000 * time.Hour)
		if uncommitted {
			appendPlain(t, r.l, 1, 1, "uncommitted")
			must(t, r.fs.SetModTime(r.l.segments.Active().Path(), r.c.Now()))
		}

		for local, want := range map[bool]int64{false: 0, true: 1} {
			if got, err := r.l.CommittedExpiredBelow(Limits{Ms: 86400000, Bytes: -1, Local: local}); got != want || err != nil {
				t.Errorf("start with local = %t and uncommitted = %t is %d (%v), want %d", local, uncommitted, got, err, want)
			}
		}
	}
}

func TestASteadyBackfillRollsByTheBrokersClockAndExpires(t *testing.T) {
	r := newRollingLog(t, "t", "retention.ms", "86400000", "segment.ms", "60000")
	const age = 1000 * time.Hour
	r.backfill(age)
	r.c.advance(2 * time.Minute)
	r.backfill(age + 2*time.Minute) // the same timestamp
	r.wantBases(0, 1)

	r.c.advance(24*time.Hour - time.Minute)
	r.wantBases(1)
}
