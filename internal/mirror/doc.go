// Package mirror fills topics from a [Source], with the source's offsets: another cluster
// (package kafkasource) or a backup. It does all the I/O. Package state has what it stores, package
// plan decides what it changes, and package compare what its reports may claim.
//
// # State
//
// A [Link] and each of its topics have a znode. Every change also sets znode.Mirror, conditionally, so
// changes are serialized and brokers watch one node. Only the active controller writes.
//
// A topic is mirroring, then finishing, then writable. It is finishing as soon as its link is
// finished or gone, so one write ends a whole link, and any controller can complete the rest.
//
// # Parts
//
// The [Manager] works on the controller, and each broker's [Agent] on the partitions that it leads and the
// groups that it coordinates. Neither calls the other: the manager sends commands (commands.go), to its own
// broker too. A file has both ends of its commands. They share a view of the state, and the links' runners.
//
// # Goroutines
//
// Service.Run follows ZooKeeper. On the controller, a second goroutine acts on the leaders'
// reports (finish.go), and a third takes cuts for other clusters (cut_source.go).
// On every broker, a fourth examines the set-aside files (setaside.go).
// Each unfinished link has a runner on every broker, though an imported one only once it is resumed.
// One of its goroutines
// assigns the partitions led here to workers, one per node of the source (copier.go). The other
// works only on the controller, and copies topics, configs, offsets and ACLs (sync.go). It then compares
// the clusters (comparison.go).
//
// # Locks
//
// runner.syncing and then store.turn are held across requests. The mutexes are leaves.
//
// # Invariants
//
//  1. A topic's znode, with its id, is written before the topic is created, and a broker reads it
//     before it opens a replica. No client ever writes to a new copy.
//  2. A leader reads the state after a barrier before it copies or finishes in a leader epoch.
//     No copied batch follows the final markers, and no final marker follows a client's batch.
//  3. Batches get this cluster's leader epochs. Whenever the source's log may have changed (a new
//     connection, leader or error), the last local batch is compared with the source's before
//     anything is appended or deleted. If cleanup has removed either, only the offsets are.
//  4. A partition that differs from its source stops. It continues if its last batch reappears
//     there, or when an operator has its tail set aside. A takeover needs that consent too, and so
//     does the new copy of a partition that may have missed tombstones.
//  5. A copied offset is at most the local high watermark, and replaces neither that of a group
//     with members nor a higher one that a consumer has committed here since the topic last began
//     to follow. The coordinator stores the origin with each offset. A promotion waits while
//     offsets differ, unless the operator keeps the higher ones. Once records were set aside, a
//     failover replaces the offsets from before, even in a group with members (package plan).
//  6. A topic becomes writable only when no transaction is open in it, and no producer of this
//     cluster can be taken for one of the source (producers.go).
//  7. A link that copies ACLs creates a topic only when all that cover it are stored here, and a
//     leader loads them before it copies. An Allow restricts too, with allow.everyone.if.no.acl.found.
//  8. A topic that a link takes over loses no record below the offset where both logs agree, unless
//     its own retention and the source have both deleted it, and its retention is never lowered
//     (history.go). Only an operator ends that.
//  9. A cluster's group offset is copied only when everything that was written there before it is
//     replicated here, with its transactions ended (plan.OffsetQueue). Until then the group has an
//     older offset or the log start offset, and the records from there on stay, within a bound
//     (deletions.go).
//  10. A consistent link stores a cut of its source as its recovery point only if every partition has
//     all of the cut's records, read from the leader that the cut names (plan.CutProgress). Group offsets,
//     deletions and compaction never pass the stored point, so a failover can go back to it
//     (rewind.go). A bound on disk space overrides that, and the failover then changes nothing.
//  11. A link never overwrites local state merely because the source lacks it. It removes only ACLs that
//     a link has copied, and copies back no Allow or config that the source has from this cluster, and
//     that an operator has changed here since (follow_inherit.go).
//  12. An override that a link has set only to stand for a default is removed before its topic becomes
//     writable, unless that might change the value at some broker. The report names those that stay (unpin.go).
//  13. A compacted topic that follows again counts as behind since its last link ended, and never
//     only since it began to follow (tombstones.go).
//  14. What a mirrored topic has set aside is reported until the log has all of it again, apart from
//     abort markers. The files stay until they expire (setaside.go).
//  15. A link that copies ACLs lets nobody read a copy who could not read its original: not between two
//     changes of ACLs, after a failed one, or once the source has lost the original (plan.IsOrphan). The
//     exception is a wildcard or prefixed Allow that other topics need, which the comparison names.
//  16. A running link keeps no znode for a topic that neither cluster has, unless the topic had become
//     writable, or the source will not describe its name (forget.go).
//  17. When a topic has gone back to a recovery point, no share group has a start offset, a stored range or a
//     lock beyond its end, or the link names the group. Only a failover removes a group's members, and it never
//     waits for them. A group with nothing beyond an end keeps its members and its state (rewind_shares.go).
//  18. A topic that a link has copied follows it, is listed as writable, or is named by the comparison, even
//     after a follow has replaced the link's pattern (follow.go).
//  19. No command adds topics to a link if that would admit readers whom the source's ACLs may keep out, or
//     give their records another registry's schemas, unless the command accepts that (admit.go).
//  20. Unless an operator has chosen, a new link is consistent until its source definitely offers no cuts, and
//     again once it has one (cut_default.go). Its failover sets no record aside for an old point unless the
//     operator accepts that age. If there is no point that it can reach, it keeps all records, and says why.
//     It also keeps them if no leader knows of a transaction in the link's topics.
package mirror
