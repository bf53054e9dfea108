// Package bench holds the longer benchmarks, behind the build tag "bench": scale,
// failover, groups, ZooKeeper, storage and clients. "make bench-NAME" runs a set and
// prints its figures; nothing passes or fails on time. The comparison that
// "make bench" publishes is in the headline directory.
package bench
