package replica

import "barnabas/internal/storage"

// startRaises applies the leaders' log start offsets. Each writes a checkpoint, behind
// any fsync of another checkpoint, so a separate goroutine does it while the fetcher
// keeps appending. The leader learns a new start offset only once it is written.
type startRaises struct {
	waiting map[*followed]int64
	running map[*followed]int64 // shared with the goroutine, read-only
	done    chan struct{}       // closed when it has finished
}

// raiseStart schedules the raise of a partition's log start offset.
func (f *fetcher) raiseStart(c *followed, start int64) {
	if f.starts.waiting == nil {
		f.starts.waiting = map[*followed]int64{}
	}
	f.starts.waiting[c] = start
	if !c.raising {
		c.raising, c.savedStart = true, c.at.start
	}
}

// reportedStart is the log start offset to send to the leader.
func (c *followed) reportedStart() int64 {
	if c.raising {
		return min(c.at.start, c.savedStart)
	}
	return c.at.start
}

// takeAllowed returns the raises that may begin. That of a tiered partition waits for the remote store.
func (r *startRaises) takeAllowed() (allowed map[*followed]int64) {
	for c, wanted := range r.waiting {
		start := wanted
		if v := c.p.View(); v.Role == Follower && v.LeaderEpoch == c.epoch { // otherwise the raise does nothing
			start = c.p.deletable(wanted)
		}
		if start == wanted {
			delete(r.waiting, c)
		} else if start <= c.at.start {
			continue
		}
		if allowed == nil {
			allowed = map[*followed]int64{}
		}
		allowed[c] = start
	}
	return allowed
}

// raiseStarts reports the raises that are complete, and begins the waiting ones.
func (f *fetcher) raiseStarts() {
	r := &f.starts
	if r.running != nil {
		select {
		case <-r.done:
		default:
			return
		}
	}
	for c := range r.running {
		_, c.raising = r.waiting[c]
		c.at.start = savedSharedStart(c.p.log)
		if c.savedStart = c.at.start; c.member {
			f.s.report(c)
		}
	}
	if r.running = r.takeAllowed(); r.running == nil {
		return
	}
	running, done := r.running, make(chan struct{})
	r.done = done
	f.m.work.Go(func() {
		defer close(done)
		for c, start := range running {
			// A failure takes the directory offline, which the next append reports.
			_ = c.p.following(c.epoch, func(log *storage.Log) error { return log.RaiseStartOffset(start) })
		}
	})
}
