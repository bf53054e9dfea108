// Package faultsweep fails one chosen file-system call of an operation. A test repeats the operation
// for each fault and each call, until the operation ends before the chosen call.
package faultsweep

import (
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"barnabas/internal/sys/vfs"
)

// Fault is a way in which a disk fails.
type Fault struct {
	name    string
	cause   error
	calls   []vfs.Op // that can fail; nil for all
	lasting bool     // the later calls fail too
}

// Faults are those that a sweep tries. A disk that stays full still renames and syncs, since the
// first failed fsync would end most operations.
var Faults = []Fault{
	{name: "one EIO", cause: syscall.EIO},
	{name: "lasting EIO", cause: syscall.EIO, lasting: true},
	{name: "one ENOSPC", cause: syscall.ENOSPC, calls: []vfs.Op{vfs.OpWrite, vfs.OpReserve, vfs.OpMkdir, vfs.OpRename, vfs.OpSync}},
	{name: "lasting ENOSPC", cause: syscall.ENOSPC, calls: []vfs.Op{vfs.OpWrite, vfs.OpReserve, vfs.OpMkdir}, lasting: true},
}

// At returns an injector that begins to fail at a call, counted from 1. It is not armed yet.
func (f Fault) At(call int) *Injector { return &Injector{fault: f, call: call} }

// Injector is a fault in one run of an operation. It is safe for concurrent use.
type Injector struct {
	fault Fault
	call  int

	mu struct {
		sync.Mutex
		armed  bool
		seen   int    // calls that could have failed
		failed string // the first call that did
	}
}

// Arm sets whether calls are counted, and can fail.
func (in *Injector) Arm(on bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.mu.armed = on
}

// Hook is a [vfs.Hook]. A write that fails stores half of its bytes.
func (in *Injector) Hook(op vfs.Op, name string, size int) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	canFail := in.fault.calls == nil || slices.Contains(in.fault.calls, op)
	if !in.mu.armed || !canFail {
		return nil
	}

	in.mu.seen++
	switch {
	case in.mu.seen == in.call:
		in.mu.failed = fmt.Sprint(op, " ", filepath.Base(name))
	case in.mu.seen < in.call, !in.fault.lasting:
		return nil
	}

	if op == vfs.OpWrite && size > 1 {
		return &vfs.ShortWrite{Written: size / 2, Err: in.fault.cause}
	}
	return in.fault.cause
}

// Reached reports whether a call has failed.
func (in *Injector) Reached() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.mu.failed != ""
}

// FillsDisk reports whether nothing can be written once the fault has begun.
func (in *Injector) FillsDisk() bool { return in.fault.lasting && in.fault.cause == syscall.ENOSPC }

// String names the fault and the call that has failed first.
func (in *Injector) String() string {
	in.mu.Lock()
	defer in.mu.Unlock()
	return fmt.Sprintf("%s at call %d (%s)", in.fault.name, in.call, in.mu.failed)
}
