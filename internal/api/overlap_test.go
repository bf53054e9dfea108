package api

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestChangesOverlapUnlessTheyShareAKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 10 * time.Millisecond
		keys := []int{0, 0}
		for key := range 2 * maxOverlap {
			keys = append(keys, key)
		}
		rejected := errors.New("rejected")

		start := time.Now()
		ended := make([]time.Duration, len(keys))
		errs := overlapChanges(handlersBroker(t, nil), keys, func(i int) error {
			<-time.After(roundTrip)
			ended[i] = time.Since(start)
			switch i {
			case 1:
				return rejected
			case 5:
				panic("a bug")
			}
			return nil
		})

		if want := []time.Duration{roundTrip, 2 * roundTrip, 3 * roundTrip}; !slices.Equal(ended[:3], want) {
			t.Errorf("the changes of one key ended after %v, want %v", ended[:3], want)
		}
		if took := time.Since(start); took != 3*roundTrip {
			t.Errorf("%d changes took %v, want %v", len(keys), took, 3*roundTrip)
		}
		want := make([]error, len(keys))
		want[1], want[5] = rejected, errPanic
		if !slices.Equal(errs, want) {
			t.Errorf("errors = %v, want %v", errs, want)
		}
	})
}
