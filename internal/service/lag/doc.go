// Package lag estimates how long the records that a group has yet to consume have waited.
//
// Each broker has a [Tracker], which notes when the last stable offset of each of its replicas
// rose. Followers do so too, so the estimate survives a change of leader, and it does not depend on
// the group's coordinator. Metrics and tools send a group's positions to the leaders
// with recordage.Ask.
//
// Tracker.mu guards the histories, and is not held across I/O. The broker owns the goroutine of
// [Tracker.Run].
//
// Invariants:
//  1. Only the broker's monotonic clock counts. Producers choose their records' timestamps. The exception
//     is a share group with a delay, whose records become due by their timestamps.
//  2. A replica's history has at most maxSpans entries, and is never stored. Records that precede it
//     count from its beginning, so their age is a lower bound.
//  3. Transaction markers, aborted records and what an open transaction holds back are no lag,
//     except before a record in an idle log, and in more than fewOffsets of the remote tier.
//  4. An age that cannot be determined is missing, and never zero.
package lag
