// Package membership determines this broker's identity and when it may join the
// cluster, and reconciles its logs with ZooKeeper. It owns the broker's ZooKeeper session, its registration under
// /brokers/ids, its child of /brokers/barnabas_generations, the lineages of the partitions that it leads,
// its records in /brokers/barnabas_kafka_brokers, and these files:
//
//	<first log dir>/.barnabas_session    the session, for the next run to close
//	<first log dir>/.barnabas_session.ID  empty; names the session while the disk is full
//	<first log dir>/.barnabas_producer_id  the last producer id that this broker was given
//	<first log dir>/.barnabas_absent_replicas  how far the replicas on dead brokers can reach
//	<log dir>/.barnabas_rejoining        present from log recovery until the ISRs are left
//	<log dir>/.barnabas_generation       a counter that shows whether the directory was rolled back
//	<log dir>/.barnabas_lost_logs        partitions that this broker declines to lead
//
// Startup calls [Connect], [Member.Identify], [Member.Survey] and, once the logs
// are open, [Member.Join]. From then on one goroutine, [Member.Run], receives
// every ZooKeeper event and keeps the broker registered, and others run
// [Member.DropDeletedTopics], [Member.ApplyMissedDeletions], [Member.TrackLeavingBrokers], [Member.TrackKafkaPeers],
// [Member.TrackAbsentReplicas], [Member.SaveLineages], [Member.TrackGenerations] and [Member.TrackMinISR].
// The locks of [LostLogs] and peerKinds are leaves and are never held over I/O.
// Member.absentLock is a channel, held over ZooKeeper reads and the write of its file.
// Member.absentWrite is taken after it and held over that write only; a fetch may wait for it.
//
// Invariants:
//  1. A registration of another session is never deleted, and a session is
//     closed only if its owner has certainly exited.
//  2. When the broker registers, each replica that may have lost records is out
//     of its ISR, or is the last member and marked unverified in the state znode.
//     It is no eligible leader replica.
//  3. Evidence of possible loss survives crashes and shutdowns until invariant 2
//     holds.
//  4. A broker never waits for one that is itself waiting to register, and a
//     partition's only replica waits for nobody.
//  5. After a session expires, the controller resigns before anything is sent in
//     the next one, and runs again only once the broker is registered.
//  6. A broker that finds ZooKeeper behind its logs raises producer ids, and the
//     leader epochs of partitions without a live leader, before it registers.
//  7. A replica outside the ISR replaces it only on the evidence of two batches:
//     no checksum covers a leader epoch.
//  8. A log is deleted only if a controller has named its topic id, never because
//     its topic is missing from ZooKeeper. That of a removed replica is deleted only if,
//     after a barrier, the assignment also excludes this broker, and the partition has a live
//     leader and no possible loss, whether or not an operator has acknowledged it.
//     After such a loss, it is deleted only if it has since matched a leader's log.
//  9. A replica is reported as covered only if its broker has not registered since
//     this broker, as the leader, recorded a log end offset that it still has.
//  10. A bound or fetch fence leaves the disk before its broker is sent a record.
//  11. A generation is fsynced in an online log directory before ZooKeeper has it for that
//     directory, and none begins before invariant 2 holds.
//  12. A lineage is written only while the state znode has its leader epoch. So it never
//     replaces a later one, and none changes while a partition has no leader.
//  13. If the broker was the last to hold a partition's acknowledged records and may have lost
//     some, then the leader epoch is raised and the loss is in ZooKeeper before it registers.
//     A topic that is being deleted has no loss.
//  14. A loss spares transactions only if a replica that was complete has fsynced them and shows no
//     sign but a reboot, and the log that leads reaches as far (spare.go).
//
// # Restarts
//
// After a controlled shutdown, a broker registers at once. After kill -9 it waits until the
// controller has removed it from the ISRs that have another live member, or there has been
// no controller for 3 seconds; a single broker does not wait. After a power loss, or with a
// new disk, it first waits for its old session to expire. Started on a copy of a live
// broker's directory, it exits with "broker.id is taken" after the session timeout, and the
// live broker is unaffected.
//
// The generation is a counter in each log directory, with a copy in ZooKeeper. A broker
// whose replicated logs have grown raises both every
// replica.high.watermark.checkpoint.interval.ms (5 seconds, at least 1) and at shutdown.
package membership
