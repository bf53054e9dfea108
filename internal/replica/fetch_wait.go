package replica

import (
	"time"

	"barnabas/internal/storage/gather"
	"barnabas/internal/sys/wakeup"
)

// A partition that joins a fetcher is not replicated until the fetch in flight
// ends, which on an idle leader takes replica.fetch.wait.max.ms. Canceling that
// fetch costs the session: the next request lists every partition again. And if
// the canceled request was creating a session, the follower never learns its id
// and cannot close it.
//
// Changes come in bursts, so the fetches that follow one have a short wait and
// are left to complete.
const (
	// cancelDelay lets a leader that has records to send respond first.
	cancelDelay = 10 * time.Millisecond
	// waitPerPartition is the delay worth accepting to keep a partition in its
	// session, about ten times the CPU time of listing it again.
	waitPerPartition = 20 * time.Microsecond
	// overdueAfter is how late a response must be before its connection is given up.
	overdueAfter = time.Second
)

// fetchWait returns the max wait of a fetch that is sent so long after a partition joined.
func fetchWait(sinceChange, configured time.Duration) time.Duration {
	// Idle fetches end together, so that both brokers wake once for all of them. The request has
	// whole milliseconds, and rounding down would end the wait just before that instant.
	idle := wakeup.Toward(configured, configured/10)
	idle = (idle + time.Millisecond - 1).Truncate(time.Millisecond)
	return min(configured, idle, max(cancelDelay, sinceChange/2))
}

// gathering is what the next fetch asks its leader to wait for, so that the logs need fewer fsyncs. The
// fetch itself is never delayed, since it acknowledges the previous response.
type gathering struct {
	bytes int64
	wait  time.Duration
}

// add counts a partition that has just received so many bytes, and expects it to go on.
func (g *gathering) add(plan gather.Plan, received int) {
	if plan.Gathers(int64(received)) {
		g.bytes += plan.Enough
		g.wait = max(g.wait, plan.Wait)
	}
}

// inFlight describes a fetch that has been sent.
type inFlight struct {
	due        time.Time // when its max wait ends
	partitions int
	retry      bool // the previous fetch failed, so this one may be waiting to reconnect
}

// cancelAfter returns how long a partition that joins now waits for the response.
func (f inFlight) cancelAfter(now time.Time) time.Duration {
	sessionWorth := time.Duration(f.partitions) * waitPerPartition
	if f.retry || f.due.Sub(now) > cancelDelay+sessionWorth {
		return cancelDelay
	}
	return max(cancelDelay, f.due.Add(overdueAfter+10*sessionWorth).Sub(now))
}
