// Package kraft hands the directories of a stopped KRaft node to Barnabas, and back.
//
// Partitions need no conversion. A voter replays its metadata log and writes the result as
// the store of an embedded ZooKeeper; package quorum starts from the newest of these. Like a
// newly elected Raft leader, that keeps the log's uncommitted end, apart from an unfinished
// metadata transaction. A broker reads its copy of the log only to report problems.
//
// The package has no goroutine. While it writes, it holds Kafka's locks on the directories.
//
// # Invariants
//
//  1. Every check precedes the first change.
//  2. None of Kafka's files is deleted. One that may be replaced is first saved in its
//     directory's undo file.
//  3. meta.properties of the metadata directory is changed first and last. In between, it
//     has a version that neither Kafka nor Barnabas starts with, and either Import or Undo
//     can be run to completion.
//  4. An imported node has a regular file in place of the metadata log. Kafka would
//     otherwise start with empty metadata, and remove the partitions as strays.
//  5. Undo requires that no log has a record of Barnabas, whose leader epoch and producer id
//     KRaft would issue again.
package kraft
