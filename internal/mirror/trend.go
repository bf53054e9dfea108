package mirror

import (
	"fmt"
	"slices"
	"time"

	"barnabas/internal/protocol/problem"
)

const (
	// A copy falls behind if it stays over trendLag behind its source for trendInterval, and then lacks more records.
	trendLag      = 10 * time.Second
	trendInterval = time.Minute
)

var fallingBehind = problem.Define(problem.Definition{
	Code: "mirror-falling-behind", Severity: problem.Warning,
	Meaning: "A [link](../operate/copies/mirroring.md) has copied a partition more slowly than its producers write for " +
		"a minute. A failover would lose more and more records, and the source may delete some before they are copied.",
	Remedy: "Raise the link's `--rate-limit` or its quota at the source, or remove another " +
		"[ceiling](../operate/scaling/hardware.md#ceilings).",
})

// lagTrend tells a copy that falls behind from one that is catching up. The zero value is of a current copy.
type lagTrend struct {
	sampled time.Time
	lacking int64 // records, at sampled
	growing bool
}

// noteTrend follows an observation of the source's end. following is false for a paused link.
func (p *progress) noteTrend(committed int64, now time.Time, following bool) {
	lag, age := p.lag(committed, now)
	if !following || lag <= 0 || age < trendLag {
		p.trend = lagTrend{}
		return
	}

	// Once the source's retention overtakes a copy, its lag no longer grows.
	lacking := lag + p.expired
	if p.trend.sampled.IsZero() {
		p.trend = lagTrend{sampled: now, lacking: lacking}
	} else if now.Sub(p.trend.sampled) >= trendInterval {
		p.trend = lagTrend{sampled: now, lacking: lacking, growing: lacking > p.trend.lacking}
	}
}

// lagProblems returns one problem if partitions of a topic fall behind without failing.
func lagProblems(link string, t TopicStatus) []problem.Problem {
	i := slices.IndexFunc(t.Partitions, func(p PartitionStatus) bool { return p.FallingBehind && p.Problem == "" })
	if i < 0 || t.State != Mirroring {
		return nil
	}

	p := t.Partitions[i]
	text := fmt.Sprintf("%s-%d keeps falling behind its source, and lacks %d records", t.Name, p.Partition, p.Lag)
	return []problem.Problem{fallingBehind.New(problem.Topic(t.Name), causeIn(link, text), problem.Remedy{
		Text: "Raise the link's --rate-limit or its quota at the source. docs/operate/scaling/hardware.md has the other ceilings.",
	})}
}
