package simulation

import (
	"slices"
	"time"

	"barnabas/internal/sys/vfs"
)

// durableLocks is set in the instrumented build (see mutation_test.go), in which a
// goroutine that waits for a mutex lets virtual time pass. Only there can a disk
// operation take time, since brokers hold locks over some.
var durableLocks bool

// slowFaults need durableLocks.
var slowFaults = []fault{{"slow-disk", slowDisk}, {"hung-disk", hangDisk}}

// slowness delays a machine's disk operations until some time.
type slowness struct {
	until time.Time
	delay func(op vfs.Op) time.Duration
}

func slowDisk(m *machine, rng *random, d time.Duration) {
	most := pick(rng, time.Millisecond, 20*time.Millisecond, 200*time.Millisecond)
	m.w.history.add("fault", "disk operations of %s take up to %v for %v, and fsyncs ten times as long", m.name, most, brief(d))
	m.impair(unbounded, d)
	m.slow.Store(&slowness{time.Now().Add(d), func(op vfs.Op) time.Duration {
		if op == vfs.OpSync || op == vfs.OpSyncDir {
			return rng.between(0, 10*most)
		}
		return rng.between(0, most)
	}})
}

// hangDisk hangs all writes, or all operations. An idle broker notices only at its next
// write, so diskBound counts from the start of a probe.
func hangDisk(m *machine, rng *random, d time.Duration) {
	all, until := rng.chance(0.5), time.Now().Add(d)
	m.w.history.add("fault", "the disk of %s hangs for %v (reads too: %t)", m.name, brief(d), all)
	m.impair(time.Second, d)
	m.slow.Store(&slowness{until, func(op vfs.Op) time.Duration {
		if all || op == vfs.OpWrite {
			return time.Until(until)
		}
		return 0
	}})
}

// hanging reports whether a disk is slow or hangs now. An operation that hangs outlasts
// a shorter fault that began after it.
func (w *world) hanging() bool {
	return slices.ContainsFunc(w.machines, func(m *machine) bool {
		s := m.slow.Load()
		return s != nil && time.Now().Before(s.until) || m.delayed.Load() > 0
	})
}

// delayIO waits for as long as the disk takes for an operation.
func (p *process) delayIO(op vfs.Op) {
	if s := p.m.slow.Load(); s != nil && time.Now().Before(s.until) {
		p.m.delayed.Add(1)
		defer p.m.delayed.Add(-1)
		select {
		case <-time.After(min(s.delay(op), time.Until(s.until))):
		case <-p.exited:
		}
	}
}

// longestJump bounds clock jumps. Times in a synctest bubble have no monotonic
// reading, so a jump back also delays periodic work, by as much.
const longestJump = 20 * time.Second

// jumpClock steps the wall clock of a broker's logs, and steps it back after d.
func jumpClock(m *machine, rng *random, d time.Duration) {
	by := rng.between(-longestJump, longestJump)
	m.w.history.add("fault", "the clock of %s is off by %v for %v", m.name, brief(by), brief(d))
	m.impair(0, 0)
	m.w.ledger.clockAhead(by)
	m.jump.Store(&clockJump{time.Now().Add(d), by})
}

type clockJump struct {
	until time.Time
	by    time.Duration
}

func (m *machine) now() time.Time {
	now := time.Now()
	if j := m.jump.Load(); j != nil && now.Before(j.until) {
		return now.Add(j.by)
	}
	return now
}
