package diagnosis

import (
	"context"
	"fmt"

	"barnabas/internal/protocol/problem"
)

var clockAhead = problem.Define(problem.Definition{
	Code: "clock-ahead", Severity: problem.Warning,
	Meaning: "A broker's clock is an hour or more ahead of most other brokers', so it " +
		"[deletes nothing by time](../operate/daily/cleanup.md#followers-and-clocks). Its disk usage grows.",
	Remedy: "Correct the clock. Cleanup resumes by itself.",
})

func (b *Broker) checkClock(context.Context) ([]problem.Problem, error) {
	if !b.Clock.Ahead(b.WallClock()) {
		return nil, nil
	}
	cause := fmt.Sprintf("the clock of broker %d is ahead of most others, so it deletes nothing by time", b.ID)
	remedy := problem.Remedy{Text: "Correct the machine's clock. Cleanup then resumes by itself."}
	return []problem.Problem{clockAhead.New(problem.Node(b.ID), cause, remedy)}, nil
}
