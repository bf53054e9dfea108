// Package vfs is the file system interface of the broker.
//
// [OS] is the host's: raw pread, pwrite and fdatasync on descriptors that sendfile can
// use. [NewMem] returns an in-memory file system that tracks what was synced;
// [Mem.CrashClone] returns its possible state after a power loss. [NewFaulty] wraps
// either to inject errors and short writes.
//
// Nothing is buffered: a write is in the page cache when the call returns, and is
// durable only after Sync of the file and SyncDir of its directory.
//
// Locks: Mem has one mutex for the whole tree, held while bytes are copied and never
// while blocking. OS has none.
//
// Invariants:
//  1. WriteAt writes all of its bytes or returns an error with the count that
//     was written; ReadAt fills its buffer or returns io.EOF or an error, as
//     io.ReaderAt specifies.
//  2. Errors are *fs.PathError (or *os.LinkError), so that errors.Is works with
//     fs.ErrNotExist and with system error numbers such as ENOSPC.
//  3. A File stays usable after its name was removed or renamed, until Close.
package vfs
