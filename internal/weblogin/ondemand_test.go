package weblogin

import (
	"testing"
	"testing/synctest"
	"time"
)

type closeTime chan time.Time

func (c closeTime) Close() { c <- time.Now() }

func TestClientIsClosedOnlyWhenIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		closed := make(closeTime, 1)
		d := OnDemand[closeTime]{Open: func() (closeTime, error) { return closed, nil }}
		err := d.Use(func(closeTime) error {
			<-time.After(3 * IdleTimeout)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		released := time.Now()
		if idle := (<-closed).Sub(released); idle != IdleTimeout {
			t.Errorf("closed after being idle for %v", idle)
		}
	})
}
