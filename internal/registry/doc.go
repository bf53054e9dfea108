// Package registry serves a schema registry with Confluent's REST API. Its decisions are in
// package catalog, and its state is the topic _schemas.
//
// The registry has no leader of its own. Each broker that serves it
// follows the topic, as a consumer does, and decides on its own copy. It appends the
// resulting records on condition that the log still ends where that copy does
// (wire.ConditionalAcks). If it does not, the broker catches up and decides again.
//
// One znode records that the topic is ours, and its highest id. By that, the [Topic] of every
// broker guards it against clients, and a loss of records is noticed.
//
// A [Registry] owns its port, the HTTP server's goroutines, one that follows the topic and one
// that keeps the znode up to date. All end within Close. A [Reader] lends the same copy to package validation.
//
// # Locks
//
// store.turn admits one writer of this broker at a time, and is held across I/O. Requests
// hold store.deciding shared while they read the catalog, which may take as long as parsing
// does. A lookup by id holds store.mu shared instead, so that it never waits behind them.
// Applying records takes both, in that order. Registry.mu and Reader.mu are leaf locks.
//
// # Invariants
//
//  1. A catalog has only committed records, and is served only once it has reached the
//     high watermark.
//  2. Records are appended directly after those that their decision saw.
//  3. A response reflects every change that was acknowledged before its request, unless it
//     is a schema that was found by id, or the topic cannot be read. Then a response may
//     be stale, but "not found" is never one: first the other replicas, or else ZooKeeper,
//     confirm that the leader which was read has no successor.
//  4. Nothing is appended unless the group of other registries was empty after the last
//     record was read. Theirs begin to lead by appending a record and reading up to it.
//  5. No body is read, and no request reaches the topic, before the sender is authenticated.
//  6. Nothing is appended while a mirror or a restore fills the topic. Afterwards it is loaded
//     again, since a mirror may truncate it, and the first new id is committed with a gap.
//  7. The znode has only ids that the log has had. A new id is recorded before its response
//     unless ZooKeeper is down, and the two are compared before the first append to each leader.
package registry
