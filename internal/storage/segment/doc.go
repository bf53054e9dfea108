// Package segment reads and verifies one segment of a log: the .log file, its indexes and
// the hashes of its batch headers.
//
// # Ownership
//
// A storage.Log owns each [Segment] and decides what happens to damage. Package seglist owns the [Tail].
// This package knows no log and starts no goroutine. Fields that are neither atomic nor
// behind a lock of their own name the lock of the Log that guards them. All log
// directories share one file cache ([NewFileCache]).
//
// The invariants that comments cite by number are those of package storage.
package segment
