//go:build interop && release

package events

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// BenchmarkEventsOfAFullWeek times the whole command on three nodes whose journals are full. It should stay below two seconds.
func BenchmarkEventsOfAFullWeek(b *testing.B) {
	c := fixture.New(b, 3, fixture.With(roomyDisk, real.PatientPeers))
	c.Start(c.Nodes...)
	for _, n := range c.Nodes {
		fillJournal(b, n, "figures", 15<<20, figuresAt)
		fillJournal(b, n, "changes", 4<<20, func(at int64) any { return changeAt(int32(n.ID), at) })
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

// fillJournal spreads as many lines over the last seven days as fill both files, but at most one for each minute of figures.
func fillJournal(b *testing.B, n *fixture.Node, name string, fileBytes int, entryAt func(int64) any) {
	line := func(at int64) string {
		encoded, err := json.Marshal(entryAt(at))
		fixture.Check(b, err)
		return fmt.Sprintf("%d %s\n", at, encoded)
	}
	const week = 7 * 24 * 60 * 60_000
	now := time.Now().Truncate(time.Minute).UnixMilli()
	step := week/int64(2*fileBytes/len(line(now))) + 1
	if name == "figures" {
		step = max(step, 60_000)
	}

	for i, suffix := range []string{"_older", ""} {
		var lines strings.Builder
		from := now - week + int64(i)*week/2
		for at := from; at < from+week/2; at += step {
			lines.WriteString(line(at))
		}
		fixture.Check(b, os.WriteFile(filepath.Join(n.Dir, ".barnabas_history_"+name+suffix), []byte(lines.String()), 0o600))
	}
}

func figuresAt(at int64) any {
	f := eventreq.Figures{Time: at - at%60_000, Disk: 50, Topics: map[string]eventreq.Traffic{}, Lag: map[string]int64{}}
	for i := range int64(20) {
		bytes := 60<<20 + at%1_000_003*i
		f.Topics[fmt.Sprint("orders.payments.", i)] = eventreq.Traffic{In: bytes, Out: bytes, Records: bytes >> 10, User: "User:shop", Client: "checkout-service"}
		f.Lag[fmt.Sprint("billing-service-", i)] = at % 100_003
	}
	return f
}

func changeAt(node int32, at int64) any {
	return struct {
		ID int64 `json:"id"`
		eventreq.Event
	}{at, eventreq.Event{
		Time: at, Node: node, Kind: eventreq.Change, Resource: problem.Topic(fmt.Sprint("orders.payments.", at%20)), User: "User:bob",
		Text: "IncrementalAlterConfigs", Values: []eventreq.Value{{Name: "retention.ms", Old: "259200000", New: fmt.Sprint(at)}},
	}}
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
