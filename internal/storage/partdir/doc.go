// Package partdir owns the directory of one partition: where it is, the changes to its entries, and
// which of them still need an fsync.
//
// A file's name survives a power loss only after an fsync of its directory. So whatever creates,
// renames or removes a file through a [Dir] marks it as unsynced, and the log's next flush syncs it.
// A caller has to ask for anything else, by [Dir.BeforeSync] or [Dir.Lazily].
//
// # Locks
//
// All methods may be called from any goroutine, but calls of Flush must not overlap: the log's
// maintenance lock sees to that. The only lock is held over the fsync of a segment.
//
// # Invariants
//
//  1. The directory is marked after a change, and Flush clears the mark before its fsync. So a change
//     that overlaps a flush is covered by the next one.
//  2. Only Flush clears the mark. Sync can overlap a flush, which would otherwise find no mark and
//     return while the entries are not durable yet.
//  3. The first flush of a new directory also syncs its entry in the log directory.
//  4. No fsync of a segment succeeds once the disk is offline.
//  5. A topic id counts as synced only by an fsync that began after it was written.
package partdir
