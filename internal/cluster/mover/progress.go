package mover

import (
	"fmt"
	"slices"
	"time"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/sys/prose"
)

const (
	// stallTime is how long a move may copy without reducing its lag before it is reported.
	stallTime = 30 * time.Second
	// mostWaiting bounds Progress.Waiting.
	mostWaiting = 10
)

// Progress is the state of a run.
type Progress struct {
	Moves    int   `json:"moves"` // finished, in flight and planned
	Finished int   `json:"finished"`
	Moving   int   `json:"moving"`
	Bytes    int64 `json:"bytes"`
	Copied   int64 `json:"copied_bytes"`
	// SecondsLeft is an estimate from the rate so far, or -1.
	SecondsLeft int64 `json:"seconds_left"`
	// Waiting says what keeps the run from advancing.
	Waiting []string `json:"waiting,omitempty"`

	// Planned counts the moves of a plan that this step made, by reason.
	Planned map[balance.Reason]int `json:"-"`
	// Idle reports that nothing is in flight, planned or throttled.
	Idle bool `json:"-"`
	// Done reports that the goal is reached, too.
	Done bool `json:"-"`
}

func (p *Progress) wait(format string, args ...any) {
	if len(p.Waiting) < mostWaiting {
		p.Waiting = append(p.Waiting, fmt.Sprintf(format, args...))
	}
}

func (p Progress) String() string {
	s := fmt.Sprintf("%d of %d moves finished, %d in flight, %s of %s copied", p.Finished, p.Moves, p.Moving, prose.Bytes(p.Copied), prose.Bytes(p.Bytes))
	if p.SecondsLeft > 0 {
		s += fmt.Sprintf(", about %v left", time.Duration(p.SecondsLeft)*time.Second)
	}
	return s
}

func reasons(plan *balance.Plan) map[balance.Reason]int {
	counts := map[balance.Reason]int{}
	for _, move := range plan.Moves {
		counts[move.Reason]++
	}
	for _, move := range plan.LogMoves {
		counts[move.Reason]++
	}
	return counts
}

// meter counts the finished moves of a run.
type meter struct {
	moves   int
	planned int64 // their bytes when they were planned
	copied  int64 // includes what was written meanwhile
	began   time.Time
	base    int64 // what the moves had gained on the writes at began
}

func (m *Mover) measure(now time.Time, p *Progress) {
	p.Finished, p.Moving, p.SecondsLeft = m.meter.moves, len(m.flights), -1
	p.Moves = p.Finished + p.Moving + len(m.plan.Moves) + len(m.plan.LogMoves)

	var left int64
	gained := m.meter.planned
	p.Copied = m.meter.copied
	for _, f := range m.flights {
		p.Copied += f.copied
		left += f.lag
		gained += f.Bytes - f.lag
	}
	for _, move := range m.plan.Moves {
		left += move.Bytes
	}
	for _, move := range m.plan.LogMoves {
		left += move.Bytes
	}
	p.Bytes = p.Copied + left

	// New writes must be copied too, so the estimate goes by how fast the lag falls. It leaves out the time
	// until the lag was largest, as during an outage.
	if m.meter.began.IsZero() || gained < m.meter.base {
		m.meter.began = now
		m.meter.base = gained
	}
	if gained > m.meter.base {
		p.SecondsLeft = int64(now.Sub(m.meter.began).Seconds() * float64(left) / float64(gained-m.meter.base))
	}
}

// lagTrend records when a move last gained on its partition's writes.
type lagTrend struct {
	leastLag int64
	improved time.Time // when leastLag was set

	sampledLag int64
	sampled    time.Time // zero before the first observation
}

func (t *lagTrend) noteLag(now time.Time, lag int64) {
	gains := t.sampled.IsZero() || lag < t.leastLag

	// A move that has lost ground, as under too low a throttle, gains long before its lag is the least so far.
	if gains || now.Sub(t.sampled) >= stallTime {
		gains = gains || lag < t.sampledLag
		t.sampledLag = lag
		t.sampled = now
	}

	if gains {
		t.leastLag = lag
		t.improved = now
	}
}

// explain adds to Progress.Waiting what the flights and the goal wait for.
func (m *Mover) explain(now time.Time, c *balance.Cluster, progress *Progress) {
	for _, f := range m.ordered() {
		p := c.Partition(f.key().TopicPartition)
		needed := f.To
		if f.rebuilds() {
			needed = nil // only a leader
		}
		if why := whyNotYet(c, p, balance.Move{To: balance.Without(needed, p.Adding)}); why != "" {
			progress.wait("the move of %s is stalled: %s", p.TopicPartition, why)
			f.improved = now
		} else if i := slices.IndexFunc(p.Adding, func(id int32) bool { return !c.Alive(id) }); i >= 0 {
			progress.wait("the move of %s is stalled: broker %d is down", p.TopicPartition, p.Adding[i])
			f.improved = now
		} else if i := slices.IndexFunc(needed, func(id int32) bool { return slices.Contains(p.Offline, id) }); i >= 0 {
			progress.wait("the move of %s is stalled: its log directory on broker %d is offline", p.TopicPartition, needed[i])
			f.improved = now
		} else if slow := now.Sub(f.improved) >= stallTime; slow && f.log == nil && len(p.Adding) == 0 {
			progress.wait("the removal of replicas of %s has not finished; barnabas why --topic %s gives the reason", p.TopicPartition, problem.Quote(p.Topic))
		} else if slow {
			progress.wait("the move of %s is not catching up; its brokers may be overloaded, or need a throttle above the rate at which their moving partitions are written", p.TopicPartition)
		}
	}

	for _, b := range m.plan.Blocked {
		if b.Required() || b.Goal == balance.ForFailure && len(m.goal.Rebuild) > 0 {
			progress.wait("cannot move %s", b)
		}
	}

	if !progress.Idle || m.goal.IsZero() {
		return
	}
	for i := range c.Partitions {
		p := &c.Partitions[i]
		if m.foreign[p.TopicPartition] != nil && (m.goal.Factor(p) > 0 || slices.ContainsFunc(m.goal.Remove, p.On)) {
			progress.wait("another reassignment of %s must finish first", p.TopicPartition)
		}
	}
}
