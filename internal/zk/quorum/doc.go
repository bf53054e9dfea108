// Package quorum replicates the embedded ZooKeeper server with etcd's Raft.
//
// It owns a member's directory, the membership and the peer protocol. It is given
// authenticated byte streams and knows nothing about TLS or SASL. Peers bypass all ACLs.
//
// Only the leader serves clients. It proposes the results of its writes, never requests,
// and followers replay them. Other members relay client connections to it as bytes. When
// a leader loses its term it closes all connections, and clients resume their sessions.
//
// # Invariants
//
//  1. Every batch goes through the log, including failed writes, barriers and syncs.
//  2. A batch is proposed only in the term that prepared it.
//  3. "Session expired" is sent only after a quorum round.
//  4. Zxids never decrease. A leader serves only after it has committed the start of the
//     next zxid epoch.
//  5. A new leader restarts all session timers. Nothing expires without a quorum.
//  6. A voter is a directory, not a node id. Its Raft id is random and is created with
//     the directory. A directory that is corrupt or rolled back is never used again.
//  7. Both ends check the quorum id, and agree on a protocol version, before any Raft
//     message. An entry of an unknown type stops the member, so a new type must wait
//     until all members support it.
//  8. Members compare their epochs and the digests of their trees, and two that differ
//     exchange no Raft message. A member sets its directory aside for that only when a
//     leader that a majority agrees with tells it to.
//  9. A quorum is created only when all listed voters have responded, list the same ids
//     and have never belonged to one. It serves only after all of them have joined.
//     Each bootstrap address must lead to a different node, and always to the same.
//  10. A node changes its disk only after the leader has committed its admission, or as the
//     seed.
//  11. A stranger stops a member only if a majority of the voters belongs to its quorum. A
//     node is admitted only at an address that the leader lists, or if it names the
//     cluster's id or has found a majority of the voters.
//  12. A recovered quorum serves only after a majority of the listed voters has joined it,
//     so that recovering several nodes cannot give several clusters.
//  13. After an import from KRaft, the seed is the voter with the newest metadata log. Voters
//     that the operator has excluded are exempt from invariant 9, if a majority remains.
//
// # Reasons for the membership rules
//
// Members that differ do not talk. Raft's own majority rule then denies the minority votes,
// and deposes such a leader. Nobody stops on a difference alone, since a faulty leader
// would then stop all followers together.
//
// A voter is a directory. A node that comes back empty has forgotten its votes and the
// entries that it acknowledged. Under its old id it could elect a leader that lacks a
// committed write. So a new directory joins as a learner and replaces the old one. The same
// path repairs corruption, which is why a member keeps only one snapshot and one log.
//
// Bootstrap needs every voter. With a majority, two wiped nodes would start an empty
// cluster beside the third.
//
// A lagging member pulls a snapshot and restarts from its files. Joining, catching up and
// starting then share one code path, and no state in memory can outlive an installation.
// The leader writes a new snapshot for each request, so a corrupt old one is never copied.
//
// Addresses come from configuration. The stored ones are a fallback for nodes that nobody
// lists, so hosts can be renamed.
//
// # Goroutines
//
// Node.run reads the directory, joins or bootstraps, and then is the member's event loop,
// which owns Raft and applies entries. It starts over after a snapshot has been fetched or
// the disk has failed. A member also has a goroutine that writes the log, one that
// looks for the leader while there is none, two for each outbound link, and one for a
// snapshot being written or fetched. Others replace the log after a snapshot, so that no
// write waits for that. Each inbound connection has one, and each relay two more. Close
// waits for them.
//
// # Locks
//
// Node.mu and sources.mu are leaf locks. The event loop takes the keeper's lock, and the keeper never
// calls this package while it holds that.
//
// # On disk
//
// docs/internals/formats/quorum.md describes the files; log.go shows the layout of the log.
//
// # Snapshots and recovery
//
// The log is rewritten at each start and after each snapshot. A snapshot is taken after 4
// MiB of log or half the size of the last one, whichever is more, and whenever another
// member asks for one. Until the new log has durably replaced the old one, each frame goes
// to both.
//
// An invalid last frame is dropped only if a crash explains it: it ends early, or one of
// its 512-byte sectors is zeros. After any other corruption, the node changes nothing until
// a leader has admitted it under a new directory id, renames quorum to quorum.old and
// copies the leader's snapshot. A sole voter fails to start instead.
//
// A log that ends before an index that the leader has seen acknowledged was rolled back,
// and is set aside at once. Other rollbacks show only if they make two members apply
// different entries; the one in the minority is then set aside too.
package quorum
