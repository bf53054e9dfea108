// Package metadata caches the contents of the controller's UpdateMetadata requests:
// the live brokers and their addresses, the controller, and each partition's leader,
// ISR and replicas. It is the only source of Metadata responses, so until the first
// update a broker lists no brokers, not even itself.
//
// It owns no file, connection or goroutine. The caller validates a request's epochs;
// [Cache.Update] only detects that a newer controller's request was applied in the
// meantime.
//
// Locks: Cache.mu serializes updates and guards the waiters' channel. Readers take no
// lock.
//
// Invariants:
//  1. A [Cluster], [Broker], [Topic] or [Partition] is immutable once published.
//     An update copies only the topics that it lists.
//  2. An update replaces the live brokers and the controller, and merges
//     partitions and topic ids. A leader of -2 removes its partition, and a topic
//     is removed with its last partition. A zero id removes the topic's id
//     (ZkMetadataCache of Apache Kafka 3.9).
//  3. Brokers are published before topics: a reader may see a partition whose
//     leader has just left, but none whose leader is not listed yet.
//  4. A caller that gets the channel from [Cache.Changed] before reading misses
//     no later change.
package metadata
