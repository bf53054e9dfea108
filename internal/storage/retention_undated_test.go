package storage

import (
	"testing"
	"time"

	"barnabas/internal/protocol/record"
)

const (
	week       = 7 * 24 * time.Hour
	almostWeek = week - time.Minute
)

// arrive commits a record with a timestamp.
func (r *rollingLog) arrive(timestamp int64) {
	appendPlain(r.t, r.l, 1, timestamp, "v")
	r.commitArrivals()
}

func (r *rollingLog) commitArrivals() {
	r.l.SetHighWatermark(r.l.EndOffset())
	for _, s := range r.l.segments.All() {
		must(r.t, r.fs.SetModTime(s.Path(), r.c.Now()))
	}
}

func (r *rollingLog) ago(age time.Duration) int64 { return r.c.Now().Add(-age).UnixMilli() }

func TestUndatedRecordsOutliveAnOldTimestampBeforeThem(t *testing.T) {
	for name, timestamp := range map[string]func(time.Time) int64{
		"none":       func(time.Time) int64 { return -1 },
		"in seconds": time.Time.Unix,
	} {
		for _, role := range []string{"leader", "follower that catches up"} {
			t.Run(name+" on a "+role, func(t *testing.T) {
				r := newRollingLog(t, "t", "retention.ms", "604800000")
				timestamps := []int64{r.ago(almostWeek), timestamp(r.c.Now()), timestamp(r.c.Now())}
				if role == "leader" {
					for _, ts := range timestamps {
						r.arrive(ts)
					}
				} else {
					r.fetch(timestamps)
				}

				r.c.advance(almostWeek)
				r.wantBases(1)
				r.c.advance(time.Minute)
				r.wantBases(3)
			})
		}
	}
}

// setFrom returns a follower's set with a batch for each timestamp.
func (r *rollingLog) setFrom(base int64, timestamps ...int64) (set []byte) {
	for i, ts := range timestamps {
		b := record.Batch(plain(r.t, 1, ts, "v"))
		b.SetBaseOffset(base + int64(i))
		set = append(set, b...)
	}
	return set
}

// fetch appends a batch for each timestamp, all in one set.
func (r *rollingLog) fetch(timestamps []int64) {
	info, err := r.l.AppendFollower(r.setFrom(0, timestamps...))
	must(r.t, err)
	if info.FirstOffset != 0 || info.LastOffset != int64(len(timestamps)-1) {
		r.t.Errorf("appended offsets %d to %d, want 0 to %d", info.FirstOffset, info.LastOffset, len(timestamps)-1)
	}
	r.commitArrivals()
}

func TestUndatedRecordsOutliveAnOldTimestampAfterThem(t *testing.T) {
	r := newRollingLog(t, "t", "retention.ms", "604800000")
	r.arrive(-1)
	r.arrive(r.ago(almostWeek))
	r.c.advance(almostWeek)
	r.wantBases(0, 1)
}

func TestUndatedRecordsRollNoSegmentThatKeepsThem(t *testing.T) {
	for name, c := range map[string]struct {
		retention string
		age       time.Duration
	}{
		"a recent timestamp":     {"604800000", week / 11},
		"a backdated one":        {"604800000", 2 * week},
		"a retention of an hour": {"3600000", 50 * time.Minute},
		"no retention":           {"-1", week},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollingLog(t, "t", "retention.ms", c.retention)
			r.arrive(r.ago(c.age))
			r.arrive(-1)
			r.wantBases(0)
		})
	}
}

func TestProducersThatTakeTurnsGetFewSegments(t *testing.T) {
	r := newRollingLog(t, "t", "retention.ms", "604800000")
	takeTurns := func(want int) {
		t.Helper()
		for range 5 * separationBurst {
			r.arrive(r.ago(week / 2))
			r.arrive(-1)
		}
		if got := len(r.l.segments.All()); got != want {
			t.Errorf("segments = %d, want %d", got, want)
		}
	}

	takeTurns(separationBurst + 1)
	r.c.advance(week / separationsPerRetention)
	takeTurns(separationBurst + 2)
}

// The follower's next fetch begins at its log end offset, which acknowledges all records before that.
func TestThePartOfASetThatPrecedesAFailedRollIsFsynced(t *testing.T) {
	r := newRollingLog(t, "t", "retention.ms", "604800000", "flush.messages", "1")
	r.arrive(r.ago(almostWeek))

	r.noFiles = true
	if _, err := r.l.WriteFollower(r.setFrom(1, r.ago(almostWeek), -1)); err == nil {
		t.Fatal("WriteFollower succeeded, want the error of the roll before the undated batch")
	}
	r.noFiles = false

	if end, committed := r.l.EndOffset(), r.l.CommitEnd(); end != 2 || committed != 2 {
		t.Errorf("end offset = %d, CommitEnd = %d; want 2 and 2", end, committed)
	}
}
