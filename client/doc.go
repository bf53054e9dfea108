// Package client provides Go clients for ZooKeeper-era Kafka: a synchronous or
// asynchronous [Producer], and a [Consumer] whose group is coordinated by ZooKeeper.
// Both are configured with options or with Kafka's properties, under their 0.8 or
// current names.
//
// A producer never drops a record silently. It reports each accepted record once, before
// Close returns: through the return value, the record's callback or the producer's error
// callback. A failure that has none of those is logged, and returned by the next Flush or
// Close. A caller's context never affects another call's records.
//
// A stream with one reader processes each record at least once. The package writes no files, and
// Close stops its goroutines. docs/develop/go.md has whole programs.
//
// Producer:
//
//  1. A record is retried message.send.max.retries times (3) and then returned
//     in a [SendError], together with the records queued behind it in the same
//     partition, which preserves their order.
//  2. The queue is bounded in records and bytes. If it is full, Send blocks,
//     blocks up to a timeout, or drops the record. Dropped records are counted
//     and passed to a callback.
//  3. For the same key and partition count, each partitioner chooses the same
//     partition as the Java or Scala partitioner that it is named after.
//
// Consumer:
//
//  4. A partition is consumed only while its owner znode names one of this
//     consumer's threads and the session is known to be alive.
//  5. Offsets are committed only for resets, for records that a handler of Process has
//     finished, and for records of Next once the program has asked for another or called
//     Commit. A released partition is never committed. A partition's offset is committed
//     before its owner znode is deleted, and read after its owner znode is created.
//  6. Assignments are computed from ZooKeeper's content by the pure functions in
//     assign.go, with the same result as in any other implementation
//     (kafka.consumer.PartitionAssignor of 0.8.2).
//
// Outcomes:
//
//  7. The coordinator is asked to commit a transaction at most once, apart from retries of that
//     request. Commit and Abort report that one result until the next Begin. No abort follows
//     a commit to which the coordinator has not responded.
//  8. With auto-commit, a partition delivers nothing from a position that a reset chose until that
//     position is stored. Each commit to Kafka renews the offsets that have not changed.
//  9. Only ZooKeeper shows that a topic was deleted. An error of a broker's metadata moves no offset.
//
// Each type documents its own locks. None is held during I/O.
//
// # Differences from Kafka 0.8
//
//   - request.required.acks defaults to all, not 0, and a producer is idempotent if it can be.
//   - auto.offset.reset defaults to smallest, and a consumer reads only committed records.
//   - A record counts as consumed when the next is asked for, not when it is returned.
//   - compressed.topics is rejected, because a producer has one codec.
//   - A rebalance keeps the partitions that stay with the same thread, so that their
//     records are not consumed twice. Kafka releases every partition.
//   - After rebalance.max.retries the consumer logs the failure and keeps retrying.
//     Kafka's fails.
//   - Topic filters have RE2 syntax, not Java's, which bounds the time of a match.
package client
