package gather

import "time"

// Plan says how logs gather. With the zero value nothing waits.
type Plan struct {
	Batch  int64         // a log that owes so many bytes gathers, and fsyncs itself
	Enough int64         // it stops waiting once it owes so many
	Wait   time.Duration // or after so long
}

// Gathers reports whether a log that owes so many bytes stays out of the redo file.
func (p Plan) Gathers(owed int64) bool { return p.Wait > 0 && owed >= p.Batch }

const (
	// wholeBatch is half of the clients' default batch size, to allow for compression.
	wholeBatch = 8 << 10
	// enough is just below the five batches that a producer has in flight for a partition.
	enough = 72 << 10
	// maxWait bounds a wait, which is otherwise twice as long as a commit took without gathering.
	maxWait = 40 * time.Millisecond

	// baselineBytes is half of a redo file, so that a baseline includes the fsyncs that free it.
	baselineBytes = 64 << 20
	// baselineAge is how long a baseline is relied on.
	baselineAge = 2 * time.Minute
	// attempt is how long gathering is tried, unless it loses the share clearLoss of the rate.
	attempt   = 3 * time.Second
	clearLoss = 0.3
	// pausePerLoss keeps the cost of failed attempts at half a percent of the rate.
	pausePerLoss = 200
	// minLoss is what a failed attempt is taken to have cost at least, since it has also added latency.
	minLoss = 0.05
)

// window is what a directory's commits did in some time.
type window struct {
	length  time.Duration
	busy    time.Duration // the part in which one was in progress
	took    time.Duration // the sum of their durations
	commits int64
	bytes   int64
	copied  int64 // those bytes that went into the redo file in whole batches
}

func (w window) plus(o window) window {
	return window{w.length + o.length, w.busy + o.busy, w.took + o.took, w.commits + o.commits, w.bytes + o.bytes, w.copied + o.copied}
}

// faded gives a window less weight than the next.
func (w window) faded() window {
	return window{length: w.length * 3 / 4, busy: w.busy * 3 / 4, bytes: w.bytes * 3 / 4}
}

func (w window) rate() float64 { return float64(w.bytes) / w.length.Seconds() }

// capacity is the rate if the disk were never idle.
func (w window) capacity() float64 { return float64(w.bytes) / w.busy.Seconds() }

// saturated reports whether commits ran back to back, and mostly copied whole batches.
func (w window) saturated() bool {
	return w.bytes > 0 && w.busy >= w.length*9/10 && w.copied >= w.bytes/2
}

// pays compares gathering with the baseline. The rate need not rise, since another replica may
// still hold it back, and may seem to fall a little, since it is never steady.
func (w window) pays(baseline window) bool {
	return w.rate() >= 0.9*baseline.rate() && w.capacity() >= 1.15*baseline.capacity()
}

// state is a directory's decision, with the measurements that it rests on.
type state struct {
	plan     Plan
	baseline window        // without gathering
	recent   window        // with it
	age      time.Duration // of the plan
	pause    time.Duration // until the next attempt may begin
}

// next returns the state after another window.
func (s state) next(w window) state {
	if s.plan == (Plan{}) {
		return s.afterSharing(w)
	}
	return s.afterGathering(w)
}

func (s state) afterSharing(w window) state {
	if s.pause > 0 {
		return state{pause: s.pause - w.length}
	}

	baseline := s.baseline.plus(w)
	switch {
	case !baseline.saturated() || baseline.commits == 0:
		return state{}
	case baseline.bytes < baselineBytes:
		return state{baseline: baseline}
	}

	// A fetch has its wait in whole milliseconds.
	wait := (2*baseline.took/time.Duration(baseline.commits) + time.Millisecond).Truncate(time.Millisecond)
	return state{plan: Plan{Batch: wholeBatch, Enough: enough, Wait: min(wait, maxWait)}, baseline: baseline}
}

func (s state) afterGathering(w window) state {
	first := s.age == 0
	s.age += w.length
	if first && s.age < attempt {
		return s // it has also written what was durable only in the redo file
	}

	s.recent = s.recent.faded().plus(w)
	loss := 1 - s.recent.rate()/s.baseline.rate()
	switch {
	case s.age < attempt && loss < clearLoss: // a window or two prove little
		return s
	case s.age < baselineAge && s.recent.pays(s.baseline):
		return s
	case s.age-w.length >= attempt || w.length >= attempt: // the load has changed, or may have
		return state{}
	}
	return state{pause: time.Duration(max(loss, minLoss) * pausePerLoss * float64(s.age))}
}
