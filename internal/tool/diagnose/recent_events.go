package diagnose

import (
	"context"

	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/operation/events"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// This file has the parts of the history that status and why end with.

// printLastDay counts what has happened in the last 24 hours, if anything.
func printLastDay(c *cli.Call, k *kgo.Client, report *survey.Report) {
	if summary := events.Summarize(recentEvents(c.Context, k, events.Query{}, report)); summary != "" {
		c.Printf("\nIn the last 24 hours: %s. See %s\n", summary, c.Suggest("events"))
	}
}

func printLatestEvents(c *cli.Call, topic string, latest []events.Event) {
	if len(latest) > 0 {
		c.Printf("Latest events (see %s):\n", c.Suggest("events", "--topic", topic))
	}
	for _, e := range latest {
		c.Printf("  %s\n", e.Line())
	}
}

// recentEvents does not wait again for the brokers that the report has found silent. report may be nil.
func recentEvents(ctx context.Context, k *kgo.Client, q events.Query, report *survey.Report) []events.Event {
	var silent []int32
	if report != nil {
		for _, n := range report.Nodes {
			if !n.Responds {
				silent = append(silent, n.ID)
			}
		}
	}

	if h := events.Recent(ctx, k, q, silent...); h != nil {
		return h.Events
	}
	return nil
}
