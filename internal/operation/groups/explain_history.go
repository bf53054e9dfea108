package groups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/operation/events"
	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kgo"
)

// warningTimeout is how long each broker may take for its warnings.
const warningTimeout = 3 * time.Second

// addHistory adds the group's latest events, and names its losses in the summary. A group that has
// skipped deleted records has no lag, so its offsets alone would call it healthy.
func (e *Explanation) addHistory(ctx context.Context, k *kgo.Client, r Report) {
	h := events.Recent(ctx, k, events.Query{Group: r.Group})
	var own []events.Event
	if h != nil {
		own = slices.Concat(h.Events, skippedByMembers(ctx, k, r, h))
		slices.SortStableFunc(own, func(a, b events.Event) int { return cmp.Compare(a.Time, b.Time) })
	}
	e.Events = events.Latest(own)

	var named events.Event
	for _, line := range slices.Backward(e.Events) {
		if line.IsLoss() {
			named = line
			e.Summary += fmt.Sprintf(" But on %s, %s.", time.UnixMilli(line.Time).Format("Jan 2 at 15:04"), line.Text)
			break
		}
	}

	// An event has only what one coordinator saw at one time, and that broker may be down.
	// The warning has the whole loss, and needs only Describe on the group.
	for _, cause := range lossWarnings(ctx, k, r) {
		switch {
		case !named.IsLoss():
			e.Summary += fmt.Sprintf(" But %s.", cause)
		case !strings.Contains(cause, " has lost "+prose.Count(named.Count, "unread record")):
			e.Summary += fmt.Sprintf(" In all, %s.", cause)
		}
	}
}

// skippedByMembers returns the losses that the leaders saw in fetches with a member's client id.
// A fetch does not name its group, so these are events of the topics.
func skippedByMembers(ctx context.Context, k *kgo.Client, r Report, known *events.History) []events.Event {
	if len(r.Members) == 0 {
		return nil
	}
	var silent []int32
	for _, gap := range known.Gaps {
		if gap.Cause == events.GapSilent {
			silent = append(silent, gap.Node)
		}
	}
	all := events.Recent(ctx, k, events.Query{}, silent...)
	if all == nil {
		return nil
	}

	return slices.DeleteFunc(all.Events, func(e events.Event) bool {
		isItsReader := func(m Member) bool { return m.Client == e.Client && len(m.Assigned[e.Resource.Name]) > 0 }
		return e.Kind != eventreq.Skipped || !slices.ContainsFunc(r.Members, isItsReader)
	})
}

// lossWarnings returns the causes of the group's warnings, also of silenced ones.
func lossWarnings(ctx context.Context, k *kgo.Client, r Report) (causes []string) {
	// For Kafka and earlier releases, the survey would describe the whole cluster, and could not find this warning.
	probe, cancel := context.WithTimeout(ctx, warningTimeout)
	defer cancel()
	if level, _ := survey.ExtensionLevel(probe, k.Broker(int(r.CoordinatorID))); level < wire.Level0_14 {
		return nil
	}

	report, err := survey.FetchWithin(ctx, k, warningTimeout)
	if err != nil {
		return nil
	}
	for _, f := range report.Findings {
		if f.Code == survey.GroupLostRecords.Code && f.Resource == (problem.Resource{Kind: problem.KindGroup, Name: r.Group}) {
			causes = append(causes, f.Cause)
		}
	}
	return causes
}
