// Package producers holds what a broker knows about producers outside the
// transaction state machine: the producer ids that it may assign, and the open
// transactions against which it verifies writes.
//
// Below inter-broker protocol 3.0 it writes /latest_producer_id_block. IDs.mu is
// never held across I/O, and the one goroutine that fetches a block belongs to
// the caller's IDOptions.Go.
//
// Invariant: a producer id is assigned once, because its block was claimed with
// a conditional write.
package producers
