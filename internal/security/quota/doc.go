// Package quota decides how long a client is throttled.
//
// limits.go resolves a client's quota with Kafka's precedence, and bucket.go
// turns usage into a delay; both are free of I/O, clocks and locks. A [Manager]
// shares them among connections. Time is always an argument, and the package
// starts no goroutine: package api reports delays and package server applies them.
//
// Usage is measured with token buckets. They allow the same initial burst as
// Kafka's sample windows, and then pace a client evenly.
//
// Manager.mu guards the limits and the table of meters, and is taken before
// Meter.mu. A request with a current [Client] takes only Meter.mu.
//
// Invariants:
//  1. A client without a quota has no state.
//  2. Names that clients choose occupy at most maxMeters meters of bounded size.
//     Further clients share one meter per configured entity.
//  3. A meter is evicted only when its bucket is full, so eviction forgives
//     nothing.
//  4. After quota.window.num idle windows, a byte rate keeps only the debt of its last
//     request. Clients that left without waiting do not block those that come later.
//
// # Precedence
//
// As in Kafka, the first match applies: the named user, then the default user, each with
// the named client id, the default one, or none; then the named client id, then the default
// one. Usage is counted per combination that the match specifies.
package quota
