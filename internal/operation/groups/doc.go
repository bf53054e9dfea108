// Package groups describes consumer, share and streams groups, explains their lag, and resets and
// deletes their offsets, for the commands and the web UI.
//
// As in Kafka, only a partition with a commit has a lag. Unlike Kafka's, it counts no record that has been
// deleted. The backlog adds all records of the partitions without a commit.
//
// An [Impact] has what a reset or a deletion replaces, so that it can be undone.
//
// # Invariants
//
//  1. An offset that could not be looked up is an error or [Unknown], and so is every sum of it.
//  2. Only [Commit], [CommitShare], [StartShare], [Delete], [DeleteOffsets] and [DeleteShareOffsets] change the cluster.
//
// The package has no state. An operation's goroutines end before it returns.
package groups
