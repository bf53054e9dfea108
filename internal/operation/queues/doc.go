// Package queues sets up a share group as a work queue, and replays its dead letters. Each
// operation has a plan, which only reads and validates, and a step that carries the plan out.
// Both use Kafka's requests alone, with the rights of the client.
//
// # Invariants
//
//  1. A setup replaces no config that its request does not name, and no start offset.
//  2. A replay commits a letter's offset only after its record is acknowledged or reported as skipped.
//  3. A replay writes only to the group's topics, and never a null value: a letter's headers may be forged.
//  4. Nothing is deleted.
//
// The package has no state and starts no goroutine.
package queues
