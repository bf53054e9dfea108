package storage

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"barnabas/internal/storage/throttle"
)

// readAll reads the log in slices of a size, and returns the first error.
func (r *testReplica) readAll(maxBytes int) error {
	for offset := int64(0); offset < r.l.EndOffset(); offset += 2 {
		s, err := r.l.Read(offset, maxBytes, r.l.EndOffset(), true)
		if s.Release(); err != nil {
			return err
		}
	}
	return nil
}

func TestBytesThatChangeAfterAReadAreNotServed(t *testing.T) {
	for field, bit := range map[string]int{"offset": 6*8 + 2, "epoch": 14 * 8, "record": 70 * 8} {
		for _, base := range []int64{20, 80} { // the last is the active segment
			for _, allowance := range []bool{true, false} {
				t.Run(fmt.Sprint(field, " ", base, " ", allowance), func(t *testing.T) {
					r := filledReplica(t)
					size := len(r.bytes())/50 + 1 // of a batch in these segments
					r.l.dir().recheck.Refill(r.c.Now(), 8<<20)
					must(t, r.readAll(1))
					r.flip(base, 3*8*size+bit)
					if !allowance {
						r.l.dir().recheck.Refill(r.c.Now().Add(throttle.WarmFor+time.Second), 0)
					}
					if err := r.readAll(1); !errors.Is(err, ErrDamaged) {
						t.Errorf("the read returned %v; damage: %v", err, r.l.Damage())
					}
				})
			}
		}
	}
}

func TestRecheckAllowanceIsBounded(t *testing.T) {
	var r throttle.Allowance
	now := time.Unix(1000, 0)
	count := func(newest bool) (n int) {
		for r.Take(1<<20-throttle.RecheckCost, newest) {
			n++
		}
		return n
	}
	r.Refill(now, 1<<20)
	if newest, older := count(true), count(false); newest != 5 || older != 4 {
		t.Errorf("a full allowance verifies %d reads of the newest batches and then %d others", newest, older)
	}
	if r.Refill(now.Add(3*time.Second), 1<<20); count(true) > 0 || count(false) > 3 {
		t.Error("three seconds earn more than three times the rate")
	}
	if r.Refill(now.Add(time.Hour), 0); count(false) > 0 {
		t.Error("a rate of 0 leaves an allowance")
	}
}
