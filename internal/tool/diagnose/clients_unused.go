package diagnose

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/operation/clients"
	"barnabas/internal/operation/timespec"
	table "barnabas/internal/service/clients"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// topicsPerReason is how many topics are named beside a reason for doubt. JSON has them all.
const topicsPerReason = 5

// runUnusedTopics is clients --unused-topics.
func runUnusedTopics(c *cli.Call) error {
	a := c.Args

	// A topic that only the selected clients have not used is not unused.
	if err := a.Exclude("unused-topics", "topic", "failing", "principal", "client-id", "address", "sort", "limit", "include-brokers"); err != nil {
		return err
	}
	if len(a.Rest) > 0 {
		return cli.Usage("Unexpected argument %q. --unused-topics takes only a duration.", a.Rest[0])
	}
	d, err := timespec.Duration(a.Text("unused-topics"))
	if err != nil || d < time.Second {
		return cli.Usage("--unused-topics takes a duration of at least a second, such as 7d, not %q.", a.Text("unused-topics"))
	}
	c.WarnOfRepeats("unused-topics")

	return c.WithAdmin(func(_ *kadm.Client, k *kgo.Client) error {
		found, err := clients.FindUnused(c.Context, k, d, cli.WhyTimeout)
		if err != nil {
			return err
		}
		if c.JSON {
			return c.PrintJSON(found)
		}
		printUnusedTopics(c, found)
		return nil
	})
}

func printUnusedTopics(c *cli.Call, found clients.UnusedTopics) {
	all := slices.Concat(found.Unused, found.Unknown)
	if len(all) == 0 {
		c.Printf("No topic is unused.\n")
		return
	}

	rows := [][]string{{"TOPIC", "VERDICT", "WRITTEN", "READ", "WATCHED", "NOTE"}}
	for _, t := range all {
		verdict := "unused"
		if len(t.Reasons) > 0 {
			verdict = "unknown"
		}
		rows = append(rows, []string{t.Topic, verdict, formatAge(t.WrittenMs), formatAge(t.ReadMs), formatSpan(t.WatchedMs), marksOf(t)})
	}
	c.PrintColumns(0, rows)
	printDoubts(c, found.Unknown)

	if slices.ContainsFunc(all, func(t clients.IdleTopic) bool { return t.Compacted || t.DeadLetters }) {
		c.Notef("A running application can need a compacted or dead-letter topic without touching it.")
	}
	if found.WatchedMs != table.Never {
		c.Notef("The cluster has been watched for %s, since a broker last started.", formatSpan(found.WatchedMs))
	}
	c.Notef("An application that is stopped, or runs less often than every %s, is not seen.", c.Args.Text("unused-topics"))
}

func marksOf(t clients.IdleTopic) string {
	var marks []string
	if t.Compacted {
		marks = append(marks, "compacted")
	}
	if t.DeadLetters {
		marks = append(marks, "dead-letter")
	}
	return cmp.Or(strings.Join(marks, ","), "-")
}

// printDoubts gives each reason once, because one broker or group can be the reason for thousands of topics.
func printDoubts(c *cli.Call, unknown []clients.IdleTopic) {
	topics := map[string][]string{}
	for _, t := range unknown {
		for _, reason := range t.Reasons {
			topics[reason] = append(topics[reason], t.Topic)
		}
	}

	if len(topics) > 0 {
		c.Printf("\n")
	}
	for _, reason := range slices.Sorted(maps.Keys(topics)) {
		c.Printf("Unknown for %s: %s.\n", clients.JoinFew(topics[reason], topicsPerReason), strings.TrimSuffix(reason, "."))
	}
}
