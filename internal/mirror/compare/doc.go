// Package compare says how the destination of a link differs from its source, and what a report may
// therefore claim. It has no I/O, clock or lock: package mirror reads both clusters, and the mirror
// command prints the result.
//
// [Compare] walks the keys of both clusters: topics, the beginnings of their logs, their configs, group
// offsets, group configs, schemas, ACLs and users. An item is equal, and then not listed, or different, or unknown.
// [Claim] turns the list into what status, follow, promote and failover say.
//
// # Invariants
//
//  1. What could not be read is unknown, never equal. The zero [Reading] was not read.
//  2. An unknown item qualifies a claim, and stops no command.
//  3. A step deletes a topic only while the source is known to have the topic's oldest records, and
//     only after steps that save the records which the source lacks.
//  4. A step that removes a Deny, or adds an Allow that the link has withheld, first says who could then read
//     old records. If it is only for a copy without an original, it names that topic, and waits until it is writable.
//
// # Exemptions
//
// These differences are not listed:
//
//   - The ends of the logs, and offsets that wait to become safe. Those are the link's lag.
//   - Older records that only this cluster has, and those that Kafka Streams has purged after reading them.
//   - Internal topics, and topics that only this cluster has if the pattern does not match them, or another link fills them.
//   - Topic configs that no link copies, and overrides that only this cluster has on a topic that the link has created.
//   - Offsets that only this cluster has, unless records were set aside after they were committed.
//   - The configs of a group that only the destination of a migration has, and group configs that Barnabas does not have.
//   - ACLs that only this cluster has, if the link copies none, or they are of other topics.
//   - Users, and ACLs that the link would not copy, that only the destination of a migration has.
//   - Passwords, quotas and broker configs.
package compare
