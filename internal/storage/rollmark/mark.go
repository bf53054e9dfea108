// Package rollmark owns the file that lets a replicated log roll without an fsync. The comment of
// [layout.MarkPrefix] says what it states, and how recovery uses it.
//
// The log's maintenance lock guards a [Mark], except for Durable and Request.
//
// # Invariants
//
//  1. While Durable is true, a power loss leaves a mark.
//  2. A mark is removed only once a higher one is durable, or by Drop. A crash can leave both, and
//     then the higher one counts.
//  3. A full disk leaves the previous mark valid. Any other failure takes the disk offline.
package rollmark

import (
	"errors"
	"sync/atomic"
	"syscall"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/partdir"
)

// Mark is the mark of one directory, or its absence.
type Mark struct {
	dir       *partdir.Dir
	offset    int64 // in the file's name, or -1
	durable   atomic.Bool
	requested atomic.Bool
}

// Init prepares m for a directory. It does no I/O.
func (m *Mark) Init(dir *partdir.Dir) {
	m.dir = dir
	m.offset = -1
}

// Found records the highest mark that loading has found, or -1. It may not be durable.
func (m *Mark) Found(offset int64) {
	m.offset = offset
	if m.Exists() {
		m.dir.AssumeChanged() // a lower one may just have been removed
	}
}

// Exists reports whether the directory has a mark.
func (m *Mark) Exists() bool { return m.offset >= 0 }

// Offset returns the mark's offset, or -1.
func (m *Mark) Offset() int64 { return m.offset }

// Durable reports whether rolls need no fsync.
func (m *Mark) Durable() bool { return m.durable.Load() }

// Request reports whether the caller is the first to ask for a mark, and so must schedule a checkpoint.
func (m *Mark) Request() bool { return !m.requested.Swap(true) }

// Raise ensures a durable mark at or above base. If it has to write one, that is at end, up to which
// the log and its directory entries must be durable.
func (m *Mark) Raise(base, end int64) error {
	old := m.offset
	if m.Durable() && old >= base {
		return nil
	}
	if end > old {
		err := m.dir.BeforeSync().WriteFile(layout.MarkName(end), nil)
		if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
			return err
		}
		if err != nil {
			return m.dir.Disk().FailOn(err)
		}
		m.offset = end
	}
	if err := m.dir.Sync(); err != nil {
		return err
	}
	m.durable.Store(true)

	if old < 0 || old == m.offset {
		return nil
	}
	return m.dir.Disk().FailOn(m.dir.RemoveIfExists(layout.MarkName(old)))
}

// Drop durably removes a mark that exists. The caller has blocked appends, and has flushed the
// inactive segments and the directory.
func (m *Mark) Drop() error {
	m.durable.Store(false)
	m.requested.Store(false)
	if err := m.dir.BeforeSync().RemoveIfExists(layout.MarkName(m.offset)); err != nil {
		return m.dir.Disk().FailOn(err)
	}
	m.offset = -1
	return m.dir.Sync()
}
