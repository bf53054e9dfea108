package kafkasource

import (
	"strings"
	"testing"
)

func TestSeedsFollowTheLiveBrokers(t *testing.T) {
	var updated string
	s := newSeeds([]string{"a", "b", "c"}, func(addresses ...string) error {
		updated = strings.Join(addresses, " ")
		return nil
	})
	for _, step := range []struct{ event, live, want string }{
		{"all run", "c b a d", ""},
		{"one is lost", "a b", "a b"},
		{"nothing changes", "b a", ""},
		{"a request fails", "", "a b c"},
		{"a broker lists only itself", "a", ""},
		{"the brokers advertise other names", "x y", ""},
		{"another is lost", "a c", "a c"},
		{"it returns", "a b c", "a b c"},
	} {
		updated = ""
		s.follow(strings.Fields(step.live))
		if updated != step.want {
			t.Errorf("%s: updated the seeds to %q, want %q", step.event, updated, step.want)
		}
	}
}
