package pacing

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepEndsWithItsDurationOrItsContext(t *testing.T) {
	for _, c := range []struct {
		sleep, timeout, took time.Duration
		active               bool
	}{
		{sleep: time.Second, timeout: time.Hour, took: time.Second, active: true},
		{sleep: time.Hour, timeout: time.Second, took: time.Second, active: false},
		{sleep: -time.Second, timeout: time.Hour, took: 0, active: true},
		{sleep: 0, timeout: 0, took: 0, active: false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			began := time.Now()
			active := Sleep(ctx, c.sleep)
			if took := time.Since(began); active != c.active || took != c.took {
				t.Errorf("%+v: Sleep = %t after %v, want %t after %v", c, active, took, c.active, c.took)
			}
		})
	}
}

func TestAWakeupShortensASleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wake := make(chan struct{})
		time.AfterFunc(time.Second, func() { close(wake) })
		began := time.Now()
		active := SleepOrWake(t.Context(), time.Hour, wake)
		if took := time.Since(began); !active || took != time.Second {
			t.Errorf("SleepOrWake = %t after %v, want true after 1s", active, took)
		}
	})
}
