//go:build interop && release

package events

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/journals"
	"barnabas/test/support/real"
)

// BenchmarkEventsOfAFullWeek times the whole command on three nodes whose journals are full. It should stay below two seconds.
func BenchmarkEventsOfAFullWeek(b *testing.B) {
	c := fixture.New(b, 3, fixture.With(roomyDisk, real.PatientPeers))
	c.Start(c.Nodes...)
	for _, n := range c.Nodes {
		journals.FillWeek(b, n.Dir, int32(n.ID))
	}
	c.Succeeds("events --since 7d", "Highest writes: orders.", "bob set retention.ms")

	var command time.Duration
	before := cpuTime(b, c.Nodes)
	for b.Loop() {
		cmd := c.Command("events --since 7d")
		real.Run(b, patience, cmd)
		command += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	b.ReportMetric(command.Seconds()/float64(b.N), "command-cpu-s/op")
	b.ReportMetric((cpuTime(b, c.Nodes)-before).Seconds()/float64(b.N*len(c.Nodes)), "broker-cpu-s/op")
}

// cpuTime returns the sum of the nodes' user and system times.
func cpuTime(b *testing.B, nodes []*fixture.Node) (total time.Duration) {
	const tick = 10 * time.Millisecond
	for _, n := range nodes {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.PID()))
		fixture.Check(b, err)
		for _, field := range strings.Fields(string(stat))[13:15] {
			ticks, err := strconv.Atoi(field)
			fixture.Check(b, err)
			total += time.Duration(ticks) * tick
		}
	}
	return total
}
