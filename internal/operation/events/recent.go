package events

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// RecentTime is how far status and why look back.
	RecentTime = 24 * time.Hour
	// recentTimeout is short, since those commands are about the present, and must not wait for the past.
	recentTimeout = 3 * time.Second
)

// Recent returns the events of the RecentTime, for a report that must do without them. It returns nil if
// the cluster has no history or the caller may not read it. It does not ask the silent brokers.
func Recent(ctx context.Context, k *kgo.Client, q Query, silent ...int32) *History {
	if !isAvailable(ctx, k) {
		return nil
	}
	brokers, err := listBrokers(ctx, k)
	if err != nil {
		return nil
	}
	for i, b := range brokers {
		if b.absence == "" && slices.Contains(silent, b.id) {
			brokers[i].absence = GapSilent
		}
	}

	q.Since, q.Timeout = time.Now().Add(-RecentTime), recentTimeout
	h, _ := fetchFrom(ctx, k, brokers, q)
	return h
}

// isAvailable asks one broker whether it would give the caller a history. It looks at the rights first,
// since each request without them would add a denial to a broker's log.
func isAvailable(ctx context.Context, k *kgo.Client) bool {
	broker, _, err := clientconn.FindResponder(ctx, k, clientconn.NewBrokersRequest())
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, recentTimeout)
	defer cancel()

	var rights acl.Operations
	if command.Call(ctx, broker.Request, adminreq.RightsCommand, struct{}{}, &rights) != nil {
		return false
	}
	if !rights.Has(acl.Describe) {
		var own []adminreq.Team
		if command.Call(ctx, broker.Request, adminreq.TeamsCommand, adminreq.TeamsRequest{}, &own) != nil || len(own) == 0 {
			return false
		}
	} else if !rights.Has(acl.DescribeConfigs) {
		return false
	}

	nothing := eventreq.Request{Since: math.MaxInt64, FiguresSince: 1}
	return command.Call(ctx, broker.Request, eventreq.Command, nothing, &eventreq.Response{}) == nil
}

// IsComplete reports whether every broker has returned all that it has. h may be nil.
func (h *History) IsComplete() bool {
	return h != nil && !slices.ContainsFunc(h.Gaps, func(g Gap) bool { return g.Cause != GapBegins && g.Cause != GapClock })
}

// The nouns of a summary, with the worst first. Lost records precede them.
var summaryNouns = []string{
	"node failure", "full disk", "past problem", rebalancesNoun, "failed login", "node absence", "restart", "change",
}

// rebalancesNoun does not say "loop", since the deployment of three instances also takes six rebalances.
const rebalancesNoun = "rebalance burst"

// Summarize counts the events by what they are, as in "1 node failure, 3 changes". It returns "" if nothing has happened.
func Summarize(events []Event) string {
	counts := map[string]int64{}
	var summed []Event

	// A coordinator and a leader may each have seen a part of one loss, so only its topic is certain.
	lostIn := map[string]bool{}
	isLostElsewhere := false // the loss of a share group with several topics names none
	for _, e := range events {
		switch noun := summaryNoun(&e); {
		case e.Kind == eventreq.Skipped:
			lostIn[e.Resource.Name] = true
		case e.Kind == eventreq.Deleted:
			isLostElsewhere = isLostElsewhere || len(e.Topics) == 0
			for _, topic := range e.Topics {
				lostIn[topic] = true
			}
		case e.Kind == eventreq.FailedLogins:
			counts[noun] += e.Count
		case isCountedApart(e.Kind):
			summed = append(summed, e)
		default:
			counts[noun]++
		}
	}

	// The parts of a loop are one line, which does not say how many there were.
	for _, line := range joinRepeats(summed, time.Local) {
		counts[summaryNoun(&line)]++
	}

	var parts []string
	if isLostElsewhere {
		parts = append(parts, "unread records lost")
	} else if len(lostIn) > 0 {
		parts = append(parts, "unread records lost in "+counted(int64(len(lostIn)), "topic"))
	}
	for _, noun := range summaryNouns {
		if n := counts[noun]; n > 0 {
			parts = append(parts, counted(n, noun))
		}
	}
	return strings.Join(parts, ", ")
}

// summaryNoun returns "" for what a new cluster does by itself, and for a problem that status still shows.
func summaryNoun(e *Event) string {
	switch e.Kind {
	case FirstStart:
		return ""
	case eventreq.Change:
		if e.User == localPrincipal {
			return ""
		}
		return "change"
	case Unreachable:
		// Only the node itself records its clean stop, and it may be away or removed. The others
		// suspect no node that has announced its stop, so only their evidence shows a failure.
		if e.Detail == "" {
			return "node absence"
		}
		return "node failure"
	case Crashed, DiskFault, dirOffline:
		return "node failure"
	case diskFull:
		return "full disk"
	case eventreq.Rebalances:
		return rebalancesNoun
	case eventreq.FailedLogins:
		return "failed login"
	case eventreq.Started, Restarted:
		return "restart"
	}
	if e.Ongoing || e.Kind == eventreq.Stopped {
		return ""
	}
	return "past problem"
}

// Latest returns the last few lines of some events, for a report that has already said what is wrong now.
// It therefore leaves out the problems that still last. It names the others without their causes, which
// are in the present tense. A loss is never displaced by another event.
func Latest(events []Event) []Event {
	const most = 5
	var past []Event
	for _, e := range events {
		if e.isProblem() || e.Kind == partitionOffline {
			if e.Ongoing {
				continue
			}
			e.Detail = ""
			e.addText()
		}
		past = append(past, e)
	}

	var latest []Event
	losses, others := 0, 0
	for _, line := range slices.Backward(Condense(past, time.Local)) {
		count := &others
		if line.IsLoss() {
			count = &losses
		}
		if *count++; *count <= most {
			latest = append(latest, line)
		}
	}
	slices.Reverse(latest)
	return latest
}
