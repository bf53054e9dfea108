package removal

import (
	"math"
	"slices"
	"testing"
	"time"
)

func wantPaths(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("paths = %v, want %v", got, want)
	}
}

func TestAPathIsTakenOnceAfterItsDelay(t *testing.T) {
	var q Queue
	now := time.Unix(1000, 0)
	q.Add([]string{"a", "b"}, now, 1000)
	q.Add([]string{"never"}, now, math.MaxInt64)
	wantPaths(t, q.TakeDue(now.Add(999*time.Millisecond)))
	wantPaths(t, q.TakeDue(now.Add(time.Second)), "a", "b")
	wantPaths(t, q.TakeMatching(func(string) bool { return true }), "never")
}

func TestRemovalsFollowTheirDirectory(t *testing.T) {
	var q Queue
	now := time.Unix(1000, 0)
	q.Add([]string{"/t-1/a", "/t-10/a"}, now, 0)
	q.Redirect("/t-1", "/new")
	wantPaths(t, q.TakeDue(now), "/new/a", "/t-10/a")
}
