package groups

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/problem"
	"barnabas/internal/sys/prose"
)

func summarize(r Report, hasReasons bool) string {
	switch {
	case !r.hasKnownTopics() && len(r.Members) == 0:
		return fmt.Sprintf("Group %s has no members and no committed offset, so its lag is unknown. "+
			"Its consumers may crash or hang on their first record.", r.Group)
	case len(r.Rows) == 0:
		return fmt.Sprintf("Group %s has no assigned partition and no committed offset.", r.Group)
	case *r.TotalBacklog == Unknown:
		return fmt.Sprintf("The backlog of group %s is unknown.", r.Group)
	case *r.TotalBacklog == 0:
		return fmt.Sprintf("Group %s has no lag.", r.Group)
	case !hasReasons:
		return fmt.Sprintf("Group %s keeps up. Its backlog of %d is recent records, or what transactions leave in the log.", r.Group, *r.TotalBacklog)
	case *r.UncommittedBacklog > 0:
		const format = "Group %s has a backlog of %d, with %d in partitions without a commit."
		return fmt.Sprintf(format, r.Group, *r.TotalBacklog, *r.UncommittedBacklog)
	}
	return fmt.Sprintf("Group %s has a backlog of %d.", r.Group, *r.TotalBacklog)
}

// name lists the first few of some partitions of the reason's topic.
func (r Reason) name(partitions []int32) string {
	const most = 5
	var names []string
	for _, p := range partitions {
		names = append(names, fmt.Sprintf("%s-%d", r.Topic, p))
	}
	return prose.First(names, most)
}

// describeCause puts into words what some partitions have in common.
func describeCause(cause Cause, movements []movement, owners map[string]workload, elapsed time.Duration) string {
	if cause == Unavailable {
		return fmt.Sprintf(`the offsets are unavailable. "barnabas why %s" has the reason.`, problem.Quote(movements[0].after.Topic))
	}
	var lag, deleted, held int64
	for _, m := range movements {
		lag += m.after.lag()
		deleted += m.after.start - m.after.next()
		held += *m.after.End - m.after.stable
	}
	switch cause {
	case BeyondEnd:
		return "the committed offset is beyond the end of the log, so the group may skip new records. Reset its offsets."
	case RetentionPassed:
		return fmt.Sprintf("retention or a deletion has passed the committed offset by %d. Those records are gone, "+
			"and auto.offset.reset decides where a consumer resumes.", deleted)
	case OpenTransaction:
		return fmt.Sprintf("an open transaction holds back read_committed consumers, and accounts for a lag of %d.", held)
	case Unassigned:
		return fmt.Sprintf("not assigned to any member, with a lag of %d. "+
			"If the group has stopped reading the topic, delete these offsets.", lag)
	case NoCommit:
		return fmt.Sprintf("no commit yet, with a backlog of %d. %s It has started at the end and skips those records, "+
			"or is stuck before its first commit.", lag, describeOwner(movements[0].after.Row))
	case Slow, CatchingUp:
		return describePace(cause, movements, owners, lag, elapsed)
	}
	return describeStuck(movements, lag, elapsed)
}

// describePace gives the rates of the partitions' owners, each with all of its backlog.
func describePace(cause Cause, movements []movement, all map[string]workload, lag int64, elapsed time.Duration) string {
	owners := map[string]workload{}
	for _, m := range movements {
		owners[m.after.Consumer] = all[m.after.Consumer]
	}
	var consumed, produced float64
	for _, w := range owners {
		consumed += float64(w.consumed)
		produced += float64(w.produced)
	}
	rates := fmt.Sprintf("It commits %.1f records/s while %.1f arrive", consumed/elapsed.Seconds(), produced/elapsed.Seconds())
	if cause == Slow {
		return fmt.Sprintf("the group is slower than its producers. %s, with a lag of %d.%s", rates, lag, nameSlowest(movements))
	}
	// A member that has finished does not help the others.
	var seconds float64
	for _, w := range owners {
		seconds = max(seconds, elapsed.Seconds()*float64(w.lag)/float64(w.consumed-w.produced))
	}
	remaining := time.Duration(min(math.Ceil(seconds), math.MaxInt32)) * time.Second
	return fmt.Sprintf("the group is catching up. %s, and the lag of %d takes about %s.", rates, lag, prose.Duration(remaining))
}

// nameSlowest returns a sentence on the owner of the partition with the most lag, or "" if it has none.
func nameSlowest(movements []movement) string {
	worst := slices.MaxFunc(movements, func(a, b movement) int { return cmp.Compare(a.after.lag(), b.after.lag()) }).after
	if worst.Host == "" {
		return ""
	}
	return fmt.Sprintf(" The furthest behind is client %s on %s.", worst.Client, strings.TrimPrefix(worst.Host, "/"))
}

func describeStuck(movements []movement, lag int64, elapsed time.Duration) string {
	first := movements[0].after
	text := "stuck"
	if len(movements) == 1 {
		text += fmt.Sprintf(" at offset %d", first.next())
	}
	text += fmt.Sprintf(", with a lag of %d and no progress in %s. ", lag, prose.Duration(elapsed.Round(100*time.Millisecond)))
	text += describeOwner(first.Row) + " It hangs, fails on a record, or commits less often than that."
	if len(movements) > 1 {
		text += " One record can block all of its partitions, so look for the offset in its log."
	}
	return text
}

func describeOwner(row Row) string {
	if row.Consumer == "" {
		return "The consumer assigns its own partitions, so it is no member."
	}
	if row.Host == "" {
		return fmt.Sprintf("The owner is %s.", row.Consumer)
	}
	return fmt.Sprintf("The owner is %s (client %s on %s).", row.Consumer, row.Client, strings.TrimPrefix(row.Host, "/"))
}
