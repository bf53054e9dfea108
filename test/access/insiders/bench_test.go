//go:build interop

package insiders

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/test/support/fixture"

	"github.com/prometheus/procfs"
)

// BenchmarkTeamsList times the command with 50 teams of 200 topics each.
func BenchmarkTeamsList(b *testing.B) {
	const teams, topicsPerTeam = 50, 200
	c := fixture.Single(b)
	admin := c.Admin()
	admin.SetTimeoutMillis(120_000)

	var keys []string
	for team := range teams {
		keys = append(keys, fmt.Sprintf("team.t%d.prefixes=t%[1]d.", team))
		var names []string
		for topic := range topicsPerTeam {
			names = append(names, fmt.Sprintf("t%d.%d", team, topic))
		}
		created, err := admin.CreateTopics(b.Context(), 1, 1, map[string]*string{"retention.bytes": new("1000000")}, names...)
		fixture.Check(b, err)
		fixture.Check(b, created.Error())
	}
	c.Run("configs alter --broker-defaults --add-config " + strings.Join(keys, ","))
	c.Await("teams list", "t49 t49. - 200")

	brokerSeconds := func() float64 {
		process, err := procfs.NewProc(c.Nodes[0].PID())
		fixture.Check(b, err)
		stat, err := process.Stat()
		fixture.Check(b, err)
		return stat.CPUTime()
	}
	before := brokerSeconds()
	for b.Loop() {
		if output := c.Output("teams list"); strings.Count(output, "GiB")+strings.Count(output, "MiB") != teams {
			b.Fatalf("teams list printed this, want the reserved bytes of %d teams:\n%s", teams, output)
		}
	}
	b.ReportMetric((brokerSeconds()-before)/float64(b.N), "broker-cpu-s/op")
}
