//go:build interop

package tools

import (
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// Both clients work through one partition's fetch while the others wait. Each hangs when its input ends.
//
//tier:release watches Java and Python consumers
func TestWhyTellsABusyConsumerFromAStuckOne(t *testing.T) {
	c := fixture.Single(t, "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1")
	for _, name := range []string{"java", "librdkafka"} {
		t.Run(name, func(t *testing.T) {
			u := c.In(t)
			u.CreateTopic(name, 6)
			fill(t, u.Client(), name, 6, 3000)
			for p := range int32(3) { // the others have no commit yet
				u.Commit(name, name, p, 0)
			}
			cmd := real.Python(t, "testdata/slow_consumer.py", u.Bootstrap, name)
			if name == "java" {
				cmd = real.Java(t, "3.9.1", "testdata/SlowConsumer.java", u.Bootstrap, name)
			}
			stdin, err := cmd.StdinPipe()
			fixture.Check(t, err)
			consumer := real.Start(t, name, cmd)
			consumer.UntilRunning(3*time.Minute, "consumes", func() bool { return strings.Contains(consumer.Output(), "working") })

			why := "why --interval 2s --group " + name
			said := u.Await(why, "catching up")
			t.Log(said)
			fixture.Contains(t, said, "and 1 more: the group is catching up", "Not moving yet")
			fixture.Lacks(t, said, "stuck")
			// At 20 ms for each record, the backlog takes six minutes, and that of one partition takes one.
			_, estimate, _ := strings.Cut(said, "takes about ")
			estimate, _, _ = strings.Cut(estimate, ".")
			if left, err := time.ParseDuration(strings.NewReplacer(" min", "m", " ", "").Replace(estimate)); err != nil || left < 90*time.Second {
				t.Errorf("estimate = %q, want at least 90s", estimate)
			}

			stdin.Close()
			fixture.Lacks(t, u.Await(why, ": stuck", "barnabas consume --topic "+name), "catching up")
		})
	}
}
