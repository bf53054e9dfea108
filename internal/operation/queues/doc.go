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
//  5. A replay sends only as the one member of the group that holds its progress, and from the
//     progress that it has read as that member.
//
// The package has no state. [Replay.Run] owns the goroutine that sends the member's heartbeats.
package queues
