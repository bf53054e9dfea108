// Package listing writes the manifest of a partition, with its journal and ownership marker, and
// knows how much of the log they list. Package manifest has the formats.
//
// The manifest is saved before a listed file is removed, truncated or replaced. Additions wait for
// a checkpoint, which saves them if something else than the active segment's size has changed, at
// a clean shutdown, or after much growth. So a small, quiet log costs no write.
//
// The log's maintenance lock guards a [Writer], except for Due and SetDue.
//
// # Invariants
//
//  1. A save lists only what the log has reported as durable (invariant 25 of package storage).
//  2. A marker or journal is durable before the one that it succeeds stops counting.
//  3. Beside a journal, the manifest's file lists no segment that was removed or replaced, and a log
//     with damage has no journal (invariant 30 of package storage).
//  4. After a failed write, a journal takes no more changes.
//  5. A save that fails for another reason than [ErrNoSpace] takes the disk offline.
package listing
