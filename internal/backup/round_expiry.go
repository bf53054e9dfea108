package backup

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/protocol/record"
)

// Retention does not wait for the backup, so a partition whose records may expire is not paced (invariant 14).
// The controller judges that before a partition's first request, by the topic's configs. The leader judges it again
// with each chunk, since only it knows its own defaults, the records' timestamps, and what was written since the cut.

// backlogGrowth is how many times its size a partition's backlog is assumed to reach before its paced turn.
// Steady writes make that 1.75, and the rest is for a burst.
const backlogGrowth = 3

// retentionLimits are retention.ms and retention.bytes. A negative value is no limit.
type retentionLimits struct{ ms, bytes int64 }

// threaten reports whether records may expire within an interval. age is that of the oldest record that is not
// copied, and backlog is the bytes from there to the end of the log.
func (l retentionLimits) threaten(age time.Duration, backlog float64, interval time.Duration) bool {
	byTime := l.ms >= 0 && age.Milliseconds()+interval.Milliseconds() > l.ms
	bySize := l.bytes >= 0 && backlogGrowth*backlog > float64(l.bytes)
	return byTime || bySize
}

// retentionOf returns a topic's limits under the controller's defaults.
func (s *snapshot) retentionOf(t *topic) retentionLimits {
	value := func(key string) string { return strings.TrimSpace(cmp.Or(t.Configs[key], s.Defaults[key])) }
	limit := func(key string) int64 {
		n, err := strconv.ParseInt(value(key), 10, 64)
		if err != nil || !strings.Contains(value("cleanup.policy"), "delete") {
			return -1
		}
		return n
	}
	return retentionLimits{limit("retention.ms"), limit("retention.bytes")}
}

// mayExpire reports whether retention may delete a partition's uncopied records within an interval. It runs on the
// controller, and uses the topic's limits and the leader's warning from an earlier round.
func (r *round) mayExpire(t *task, limits retentionLimits) bool {
	age := r.next.Time.Sub(t.state.CompleteAt)
	return r.expiring[t.id()] || limits.threaten(age, float64(t.backlog()), r.interval())
}

// splitExpiring separates the tasks whose records may expire from the others, and keeps the order within each.
func splitExpiring(tasks []*task) (expiring, others []*task) {
	expiring = slices.DeleteFunc(slices.Clone(tasks), func(t *task) bool { return !t.expiring })
	others = slices.DeleteFunc(slices.Clone(tasks), func(t *task) bool { return t.expiring })
	return expiring, others
}

// mayExpire reports whether retention may delete the log's uncopied records within an interval. It runs on the
// leader, and estimates their age and size from the chunk that it has just read.
func (u *upload) mayExpire(now time.Time, interval time.Duration) bool {
	c := u.log.Config()
	batches := record.Split(u.chunk.data)
	if !c.Delete || !batches.Next() {
		return false
	}

	var age time.Duration
	if stamp := batches.Batch().MaxTimestamp(); stamp >= 0 {
		age = now.Sub(time.UnixMilli(stamp))
	}

	k := u.chunk
	backlog := float64(len(k.data)) / float64(k.end-k.first) * float64(u.end-k.first)
	return retentionLimits{c.RetentionMs, c.RetentionBytes}.threaten(age, backlog, interval)
}
