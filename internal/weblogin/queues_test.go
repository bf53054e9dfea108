package weblogin

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyARejectionDelaysTheNextAttemptOfItsHost(t *testing.T) {
	for _, c := range []struct {
		first error
		next  string
		want  time.Duration
	}{
		{ErrRejected, "127.0.0.1:2", failureDelay},
		{ErrRejected, "127.0.0.2:2", 0},
		{errors.New("no broker responds"), "127.0.0.1:2", 0},
		{nil, "127.0.0.1:2", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := NewQueues()
			ctx, hangUp := context.WithCancel(t.Context())
			defer hangUp()
			first := make(chan error)
			go func() {
				first <- q.Attempt(ctx, "127.0.0.1:1", func(context.Context) error {
					hangUp()
					return c.first
				})
			}()
			synctest.Wait()

			began := time.Now()
			err := q.Attempt(t.Context(), c.next, func(context.Context) error { return nil })
			if waited := time.Since(began); err != nil || waited != c.want {
				t.Errorf("after %v, the attempt of %s returned %v in %v, want nil in %v", c.first, c.next, err, waited, c.want)
			}
			if err := <-first; err != c.first {
				t.Errorf("first attempt = %v, want %v", err, c.first)
			}
		})
	}
}
