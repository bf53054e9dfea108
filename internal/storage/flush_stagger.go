package storage

import "time"

// Under even load all logs become due for a background flush together, and a burst of
// flushes takes the CPU and the disk from appends. So one goroutine per log directory
// passes them to the flushers staggerStep apart, or closer if they would not fit into
// staggerWindow. A log waits for at most two windows.
const (
	staggerStep   = 25 * time.Millisecond
	staggerWindow = 10 * time.Second
)

// enqueueSoon schedules a background flush that has no deadline.
func (d *logDir) enqueueSoon(l *Log) {
	if l.staggered.Swap(true) {
		return
	}
	d.soon.Add(l)
}

// stagger enqueues the logs from enqueueSoon, and calls pause after each. It stops early
// if pause returns false.
func (d *logDir) stagger(pause func(until time.Time) bool) {
	logs := d.soon.Take()
	next := time.Now()
	for _, l := range logs {
		l.staggered.Store(false)
		l.dir().enqueue(l) // it may have moved
		next = next.Add(min(staggerStep, staggerWindow/time.Duration(len(logs))))
		if !pause(next) {
			return
		}
	}
}

// pause waits until the given time. It returns false after Close.
func (m *Manager) pause(until time.Time) bool {
	t := time.NewTimer(time.Until(until))
	defer t.Stop()
	select {
	case <-m.stop:
		return false
	case <-t.C:
		return true
	}
}
