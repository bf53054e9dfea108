// Package balance decides where replicas belong. [NewPlan] turns a snapshot of a
// cluster and a [Goal] into moves, [Place] adjusts the assignment of a new topic, and
// [Autopilot] chooses the goal of the automatic mode. Package mover executes plans.
//
// The package has no I/O, clock, lock or goroutine. Equal input gives equal output.
//
// Goals, in order of priority: replicas per rack; disk limits; replicas per topic; replicas in
// total; bytes; preferred leaders per topic and in total; second replicas per leader; bytes
// across the log directories of each broker. A broker without a rack counts as a rack of its own.
//
// Invariants:
//  1. No step worsens a goal of higher priority, and each improves its own, so planning
//     terminates and a balanced cluster gets an empty plan.
//  2. A partition keeps its replication factor unless the goal changes it.
//  3. A partition that is offline or being reassigned does not change. Nor does one
//     that would keep an offline replica, because its reassignment could not finish.
//     But a replica of a failed directory may be rebuilt on its own broker.
//  4. A reassignment in progress counts as finished, but its old replicas still take
//     disk space. So do the replicas that the plan removes, and files that await deletion.
//     But no disk is relieved of any of those again.
//  5. A dead, cordoned or leaving broker gains no replica. One with a failed directory
//     gains only a required replica that no other can take, or only in a worse rack.
//  6. A required move that is impossible is listed with its partition and reason.
//  7. Only a move that an operator requires fills a disk beyond the limit. Directories on
//     one file system share its space.
//  8. [Verify] accepts a rebalance only if the brokers report no replica in a cordoned or
//     failed directory, whatever the plan says.
//  9. Bytes are evened out only as far as they differ without their transient part, so a
//     steady cluster rests while retention makes its partitions rise and fall.
//
// # Tolerances and placement
//
// A partition's replicas per rack differ by at most one, where the racks have enough
// brokers. So do the brokers' replica counts, per topic and in total, where racks and disks
// allow. Swapping large replicas for small ones brings brokers within 10% (or 256 MiB) of
// the mean size. Leaders are evened out by reordering replicas, so partitions with one
// replica can leave the totals uneven. Directories get bytes in proportion to the size of
// their disks.
//
// Counts are evened out with the smallest partitions. For the totals, the automatic mode copies a
// replica above 16 MiB only if that evens out bytes too. Second replicas are spread by reordering alone.
//
// A new topic avoids cordoned brokers and those that have filled their disks, and gives its
// remainders to the brokers with the fewest replicas. Added partitions continue Kafka's
// pattern on the same brokers. A broker puts a new log in the directory with the fewest
// logs among those that are not cordoned or above the limit.
package balance
