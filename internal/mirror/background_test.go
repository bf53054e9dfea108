package mirror

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

//problem:causes mirror-cuts-failing needs minutes of failures
func TestOnlyLastingFailuresOfTheControllerAreProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Manager{view: &view{}}
		attempt := func(err error, want string) {
			t.Helper()
			failures := s.extend(s.supervision.Load(), err)
			s.supervision.Store(failures)
			s.cut.Store(&takenCut{failures: failures})
			problems, _ := s.Problems(t.Context())
			got := ""
			for _, p := range problems {
				got += string(p.Code) + " "
			}
			if got != want {
				t.Errorf("problem codes = %q, want %q", got, want)
			}
			<-time.After(40 * time.Second)
		}
		timeout := errors.New("timeout")
		attempt(timeout, "")
		attempt(timeout, "")
		attempt(timeout, "mirror-cuts-failing mirror-link ")
		attempt(nil, "")
		attempt(timeout, "")
	})
}
