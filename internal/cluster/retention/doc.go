// Package retention keeps one broker's mistake about what has expired from deleting
// records on the others. [Policy] implements storage.RetentionPolicy, and [Clock]
// compares this broker's clock with its peers', and gives the time to store.
//
// Each has one goroutine, its Run method. Clock.mu and Policy.mu are leaves and are never
// held over I/O. Policy.saving is held while <first log dir>/.barnabas_shared_starts is
// written. That file exists only while a log starts above its shared start offset, which
// is the one that other replicas are told.
//
// Invariants:
//  1. A follower deletes only records below its leader's log start offset.
//  2. A broker whose clock is an hour ahead of most of the peers that report theirs
//     deletes nothing by time. Neither does one that has peers and has heard from none.
//     Peers that are down count for the first hour, if it shares a partition with one.
//  3. Invariants 1 and 2 yield in a log directory that is low on space. What expires then
//     stays above the shared start offset until a leader has expired it too.
//  4. A broker whose clock is an hour from a majority of the valid clocks stamps with their time.
//     A clock before 2020 is invalid: it never counts, and its broker takes any valid peer's time.
//     Peers report their own clocks, never a corrected time, so no error is passed on.
//     Package api keeps LogAppendTime and commit times from being corrected backwards.
//  5. The reading of a peer that has left counts for invariants 2 and 4 for an hour. Such readings
//     alone never make a clock a problem: they miss a step that all clocks have taken since.
//
// # Expiry for lack of space
//
// The other replicas are not told of the log start offset that results, even if this one
// leads later. They keep those records until a leader deletes later ones, retention.bytes
// is reached, or retention.ms has passed again.
//
// The same holds for a follower that may have missed the records below its start (invariant 22 of
// package replica). While it leads and a follower holds them, [Policy.Problems] says so.
package retention
