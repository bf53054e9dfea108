// Package redo owns the files that let one fsync make the appends to many logs durable: the redo file
// of a log directory, and the marker in each partition directory. docs/internals/formats/redo.md has
// their formats. The package knows no Log, and has no lock or goroutine.
//
// The file is a ring of blocks. A write has copies of bytes that were appended to segments, its entries.
// After a power loss, those are written to their segments again.
//
// # Invariants
//
//  1. Every block is valid before the first write. So an invalid one is a torn write or damage.
//  2. One write runs at a time, and shares no block with another.
//  3. The newest complete write is the end. The blocks that the longest write would take after it hold
//     nothing that is needed. All others hold the writes before the end, without a gap.
//  4. An entry counts only while the directory of its partition has the marker that it names.
package redo
