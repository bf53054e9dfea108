package wakeup

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitsThatBeginApartEndTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // its clock starts at a whole second
		if wait := Until(time.Second); wait != time.Second {
			t.Errorf("the wait at a whole second is %v", wait)
		}
		<-time.After(300 * time.Millisecond)
		if wait := Until(time.Second); wait != 700*time.Millisecond {
			t.Errorf("the wait 300 ms later is %v", wait)
		}
	})
}

func TestWaitsApproachTheCommonInstantWithinTheirSlack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		<-time.After(250 * time.Millisecond)
		for i, want := range []int64{900, 900, 950, 1000, 1000} {
			wait := Toward(time.Second, 100*time.Millisecond)
			if wait.Milliseconds() != want {
				t.Errorf("wait %d is %v, want %d ms", i, wait, want)
			}
			<-time.After(wait)
		}
	})
}
