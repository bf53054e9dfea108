// Package space estimates the free space of a log directory, and decides what still may be written.
//
// Appends are rejected before the disk is completely full, so that indexes, checkpoints and the
// clean shutdown marker still fit and no write fails halfway. Reads continue. The thresholds follow
// from the [Reserve]:
//
//	Low        below a quarter of the disk, at most 1 GiB   holds and limits on retention yield
//	Tight      below twice the reserve, and a little        no space is allocated ahead
//	Full       below the reserve                            appends are rejected
//	Scarce     below half of it                             the cleaner stops
//	Exhausted  below a sixteenth                            checkpoints wait
//
// The package does no I/O of its own. All methods may be called from any goroutine, and those
// that report a state take no lock.
//
// # Invariants
//
//  1. Between two measurements the estimate only falls.
//  2. Full ends only once twice the reserve is free, so that it does not flap.
//  3. An unwritable directory has no free space, whatever statfs reports.
//  4. While the last measurement has failed, no state changes.
package space

import (
	"errors"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

const (
	minReserve = 16 << 20
	maxReserve = 256 << 20

	// maxLow bounds the free space below which a directory is low on space.
	maxLow = 1 << 30

	// unlimited is more than any disk has, and leaves room for sums.
	unlimited = math.MaxInt64 / 2

	// EstimateStep is how many bytes are written between two estimates.
	EstimateStep = minReserve / 4

	// AllocationStep is the least space that is allocated ahead of an active segment.
	AllocationStep = 4 << 20
)

// Reserve returns the space that appends leave free: one percent of the disk, within bounds.
func Reserve(total int64) int64 { return min(max(total/100, minReserve), maxReserve) }

// TightBelow returns the free space below which a directory is tight.
func TightBelow(total int64) int64 { return 2*Reserve(total) + AllocationStep }

// Statfs is the part of a file system that a Monitor needs.
type Statfs interface {
	Free(dir string) (free, total int64, err error)
}

// Monitor follows the free space of one log directory. statfs can take as long as any other call
// to the disk, so appends only count their bytes down.
type Monitor struct {
	path  string
	log   *slog.Logger
	onLow func()

	written atomic.Int64 // since startup
	nextAt  atomic.Int64 // the value of written at which the next estimate is due

	denied     atomic.Bool
	unwritable atomic.Bool

	// The last estimate; written under mu.
	usedPercent atomic.Int32
	low         atomic.Bool
	tight       atomic.Bool
	full        atomic.Bool
	scarce      atomic.Bool
	exhausted   atomic.Bool

	recoveredAt atomic.Pointer[time.Time] // when Full last ended, if ever; written under mu

	// mu guards the last measurement; a leaf.
	mu struct {
		sync.Mutex
		known   bool  // it has succeeded
		total   int64 // of the file system
		emptyAt int64 // the value of written at which nothing would be free
	}
}

// NewMonitor returns the monitor of a directory. onLow is called whenever that becomes low on space,
// and must not block.
func NewMonitor(path string, log *slog.Logger, onLow func()) *Monitor {
	return &Monitor{path: path, log: log, onLow: onLow}
}

// UsedPercent returns how much of the file system is used.
func (m *Monitor) UsedPercent() int { return int(m.usedPercent.Load()) }

// Low reports whether whatever postpones a deletion must yield.
func (m *Monitor) Low() bool { return m.low.Load() }

// Tight reports whether there is too little space to allocate ahead.
func (m *Monitor) Tight() bool { return m.tight.Load() }

// Full reports whether appends are rejected.
func (m *Monitor) Full() bool { return m.full.Load() }

// WasFull reports whether appends were rejected at any moment within the last d.
func (m *Monitor) WasFull(d time.Duration) bool {
	if m.Full() {
		return true
	}
	recovered := m.recoveredAt.Load()
	return recovered != nil && time.Since(*recovered) < d
}

// Scarce reports whether the cleaner must stop too. It keeps running on a full disk, where it may be
// the only way to free space.
func (m *Monitor) Scarce() bool { return m.scarce.Load() }

// Exhausted reports whether another process has filled the disk, so that checkpoints would fail.
func (m *Monitor) Exhausted() bool { return m.exhausted.Load() }

// Spare returns how much a copy may take that then frees space. It neither makes the directory Full
// nor, if it is, Exhausted. Unlike the states, it takes the lock.
func (m *Monitor) Spare() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	untouched := Reserve(m.mu.total)
	if m.Full() {
		untouched /= 8
	}
	return max(m.mu.emptyAt-m.written.Load()-untouched, 0)
}

// NoteDenied records that a write has found no space. statfs can miss that, as it does a quota.
func (m *Monitor) NoteDenied() { m.denied.Store(true) }

// Denied reports whether a write has found no space, and no probe has succeeded since.
func (m *Monitor) Denied() bool { return m.denied.Load() }

// Unwritable reports whether the last probe has found no space either.
func (m *Monitor) Unwritable() bool { return m.unwritable.Load() }

// ProbeSucceeded records that the directory has taken a new file.
func (m *Monitor) ProbeSucceeded() {
	m.denied.Store(false)
	m.unwritable.Store(false)
}

// ProbeFailed records that the directory has no space for a new file.
func (m *Monitor) ProbeFailed(cause error) {
	known := m.unwritable.Swap(true)
	if !known {
		m.log.Error("the file system has no space for a file", "dir", m.path, "err", cause)
	}
}

// Wrote counts bytes, and reports whether a call of Estimate or Measure is due.
func (m *Monitor) Wrote(n int) (due bool) { return m.written.Add(int64(n)) > m.nextAt.Load() }

// Measure updates the state from statfs. No append calls it.
func (m *Monitor) Measure(fsys Statfs) {
	before := m.written.Load() // statfs may miss the writes that overlap it
	free, total, err := fsys.Free(m.path)
	switch {
	case m.Unwritable():
		free = 0
		err = nil
	case m.Full() && errors.Is(err, errors.ErrUnsupported): // only a denied write has made it full
		free = unlimited
		err = nil
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	// Without a measurement nothing would ever raise the estimate, so write errors take over.
	m.mu.known = err == nil
	m.mu.total = total
	m.mu.emptyAt = before + min(free, unlimited)
	m.estimateLocked()
}

// Estimate updates the state from the bytes that were written since the last measurement.
func (m *Monitor) Estimate() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.estimateLocked()
}

func (m *Monitor) estimateLocked() {
	written := m.written.Load()
	m.nextAt.Store(written + EstimateStep)
	if !m.mu.known {
		return
	}
	free := max(m.mu.emptyAt-written, 0)
	total := m.mu.total
	reserve := Reserve(total)

	m.usedPercent.Store(int32(max(total-free, 0) / max(total/100, 1)))
	m.tight.Store(free < TightBelow(total))
	low := free < max(min(total/4, maxLow), 2*reserve)
	wasLow := m.low.Swap(low)
	if low && !wasLow {
		m.onLow()
	}
	m.scarce.Store(free < reserve/2)
	m.exhausted.Store(free < reserve/16)

	switch {
	case !m.Full() && free < reserve:
		m.full.Store(true)
		m.log.Error("disk is almost full; rejecting writes", "dir", m.path, "free_bytes", free, "required_bytes", 2*reserve)
	case m.Full() && free >= 2*reserve:
		m.recoveredAt.Store(new(time.Now()))
		m.full.Store(false)
		m.log.Info("disk space recovered; accepting writes", "dir", m.path, "free_bytes", free)
	}
}
