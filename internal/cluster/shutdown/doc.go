// Package shutdown delays a broker's shutdown while the quorum or a partition's
// min.insync.replicas depends on it (controlled.shutdown.wait.ms). A StatefulSet needs
// that: it restarts one pod even while another is down.
//
// Each broker that wants to stop creates an ephemeral znode, which lasts until it has
// stopped. The package has no goroutine or lock.
//
// Invariants:
//  1. A broker does not count on those that asked to stop before it, so two never
//     stop because each relied on the other.
//  2. The wait ends when it can protect nothing: every registered broker wants to stop,
//     or ZooKeeper is unreachable. A partition with no more replicas than its
//     min.insync.replicas, or a quorum of fewer than three, delays nothing.
package shutdown
