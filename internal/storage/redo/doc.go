// Package redo owns the files that let one fsync make the appends to many logs durable: the redo file
// of a log directory, and the marker in each partition directory. docs/internals/formats/redo.md has
// their formats. The package knows no Log, and has no lock or goroutine.
//
// The file is a ring of blocks. A write has copies of bytes that were appended to segments, its entries.
// After a power loss, a [Scan] decides which of those are written to their segments again.
//
// # Invariants
//
//  1. Every block is valid before the first write, and a power loss does not tear one. So an invalid
//     one is damage.
//  2. One write runs at a time, and shares no page with another.
//  3. The newest complete write is the end. The blocks that the longest write would take after it hold
//     nothing that is needed. All others hold the writes before the end, without a gap.
//  4. An entry counts only while the only marker in the directory of its partition is the one that it names.
//  5. No entry is written over an intact batch that differs, or where its offsets would be out of order.
//  6. A scan returns each batch of a partition's last marker that neither is in its segment nor can be
//     written there, unless the partition has left the log directory on purpose.
package redo
