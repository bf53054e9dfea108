package groups

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The causes that only a share group has.
const (
	Dropped     Cause = "dropped"
	DeadLetters Cause = "dead-letters"
	LocksExpire Cause = "locks-expire"
	Retrying    Cause = "retrying"
	BrokerLimit Cause = "broker-limit"
	// ShortRetention is a retention that does not outlast the group's delay.
	ShortRetention Cause = "short-retention"
)

// deliveries is the sum of what the brokers report of a share group.
type deliveries struct {
	adminreq.ShareActivity
	complete bool // every broker has responded
}

// askDeliveries sends no request for any other kind of group.
func askDeliveries(ctx context.Context, k *kgo.Client, r Report) (d deliveries) {
	if r.isShare {
		d.ShareActivity, d.complete = shareActivity(ctx, k, r.Group)
	}
	return d
}

// withDeliveries adds what the offsets of a share group do not show. Any other group's explanation stays as it is.
func (e Explanation) withDeliveries(ctx context.Context, k *kgo.Client, r Report, d deliveries) Explanation {
	if !r.isShare {
		return e
	}

	e.IsShare = true
	for i, reason := range e.Reasons {
		if reason.Cause == RetentionPassed {
			e.Reasons[i].Text = reason.name(reason.Partitions) + ": retention or a deletion has removed records that the group had not finished. " +
				"They count as dropped, and the group continues at the oldest record that is left."
		}
	}

	activity, complete := d.ShareActivity, d.complete
	settings := shareSettings(ctx, k, r.Group, r.Allowed)
	_, toReplay := countLetters(ctx, k, r.Group, settings)
	if complete {
		e.explainStuck(activity, len(r.Members))
	}

	lacksLetterTopic := settings != nil && settings.Text(DeadLetterTopicKey) == ""
	reasons := deliveryReasons(e.Group, activity, toReplay, e.Backlog, lacksLetterTopic)
	delay := time.Duration(activity.DelayMillis) * time.Millisecond
	if delay > 0 {
		reasons = append(retentionReasons(ctx, k, r, delay), reasons...)
	}
	if len(reasons) > 0 {
		e.Reasons = append(reasons, e.Reasons...)
		e.Summary = summarize(r, true)
	}
	if delay > 0 {
		e.describeDelay(r, delay)
	}
	if activity.Dropping {
		e.Summary += " It has dropped records within the last hour."
	}
	if !complete {
		e.Summary += " Not every broker has reported the group's dropped records and expired locks."
	}
	return e
}

const replayRemedy = `Remove the cause of the failures, and then send them back with "barnabas share-groups replay %s --bootstrap-server HOST:PORT".`

// explainReplays explains the group that holds the progress of a queue's replays. It has a member
// only during a replay, so the advice for a group without consumers would do harm.
func explainReplays(ctx context.Context, k *kgo.Client, r Report, share ShareReport) Explanation {
	queue := share.Group
	e := Explanation{Group: r.Group, Backlog: *r.TotalBacklog, Reasons: []Reason{}}
	e.Summary = fmt.Sprintf("Group %s holds the progress of the replays of share group %s. "+
		"Keep it: without it, the next replay sends the earlier dead letters again, and finished jobs run twice.", r.Group, queue)

	settings := shareSettings(ctx, k, queue, share.Described.AuthorizedOperations)
	switch _, toReplay := countLetters(ctx, k, queue, settings); {
	case toReplay > 0:
		e.Reasons = append(e.Reasons, Reason{Cause: DeadLetters, Text: fmt.Sprintf("The queue has %s to replay. "+replayRemedy, prose.Count(toReplay, "dead letter"), problem.Quote(queue))})
	case toReplay == Unknown && e.Backlog != 0:
		e.Reasons = append(e.Reasons, Reason{Cause: DeadLetters, Text: fmt.Sprintf("Dead letters may wait for a replay. "+replayRemedy, problem.Quote(queue))})
	}

	e.LagSeconds = LagSeconds(ctx, k, "", r.Partitions())
	return e
}

// explainStuck rewords the reasons that take a start offset for a commit. It stays at the oldest unfinished record.
func (e *Explanation) explainStuck(a adminreq.ShareActivity, members int) {
	if a.Limit != "" { // which keeps members from their first fetch
		e.Reasons = slices.DeleteFunc(e.Reasons, func(r Reason) bool { return r.Cause == NoCommit })
	}

	var holders string
	switch {
	case a.Locked > int64(members):
		holders = fmt.Sprintf("With %s, the group holds %d records at once. Those that are not acknowledged "+
			"before the locks expire run again, so take one record at a time if they are slow.", prose.Count(members, "member"), a.Locked)
	case a.Locked > 0:
		holders = fmt.Sprintf("The group's members hold %s. A job may be long.", prose.Count(a.Locked, "record"))
	case a.Delayed+a.PendingLetters == 0:
		holders = "No member holds a record. One that has crashed keeps its partitions until share.session.timeout.ms has passed."
	}

	for i, r := range e.Reasons {
		if r.Cause == Stuck {
			const format = "%s: the oldest unfinished record has not changed between the samples. The owner is %s. %s"
			e.Reasons[i].Text = strings.TrimSpace(fmt.Sprintf(format, r.name(r.Partitions), r.Owner, holders))
		}
	}
}

func deliveryReasons(group string, a adminreq.ShareActivity, toReplay, backlog int64, lacksLetterTopic bool) (reasons []Reason) {
	add := func(cause Cause, format string, args ...any) {
		reasons = append(reasons, Reason{Cause: cause, Text: fmt.Sprintf(format, args...)})
	}

	if dropped := a.Dropped(); dropped > 0 {
		causes, advice := adminreq.DescribeDrops(a.Abandoned, a.Deleted, a.Uncopied)
		add(Dropped, "The group has dropped %s since the brokers started: %s. %s", prose.Count(dropped, "record"), causes, advice)
	}
	if a.Limit != "" && backlog != 0 {
		add(BrokerLimit, `A broker has reached its limit %s, so some members get no records. "barnabas status" names it.`, a.Limit)
	}
	if a.Expiring {
		add(LocksExpire, "Locks expire before their records are acknowledged, %d so far, and each uses up an attempt. "+
			"A member's batch or job takes longer than share.record.lock.duration.ms. Take one record at a time and renew its lock, "+
			`or raise --lock-duration with "barnabas share-groups create".`, a.Expired)
	}
	if a.Delayed > 0 {
		add(Retrying, "The group has %s waiting for another attempt. Read the members' logs.", prose.Count(a.Delayed, "failed record"))
	}
	if a.PendingLetters > 0 && lacksLetterTopic {
		add(DeadLetters, `The group has no dead-letter topic for %s that ran out of attempts. "barnabas share-groups create" gives it one.`,
			prose.Count(a.PendingLetters, "record"))
	} else if a.PendingLetters > 0 {
		add(DeadLetters, `The group has %s waiting to be written to the dead-letter topic. If that lasts, "barnabas why TOPIC" has the error.`,
			prose.Count(a.PendingLetters, "record"))
	}
	if toReplay > 0 {
		add(DeadLetters, "The dead-letter topic has %s to replay. "+replayRemedy, prose.Count(toReplay, "record"), problem.Quote(group))
	}
	return reasons
}
