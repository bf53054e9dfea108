// Package keeper is the embedded ZooKeeper server. It speaks the protocol of Apache
// ZooKeeper 3.8 and stores its tree in that server's file formats.
//
// It owns the znode tree, sessions, watches, quotas, the store and client connections.
// It does not support reconfig or Kerberos, and it rejects deleteContainer from clients,
// which ZooKeeper accepts from anyone. It knows nothing about Kafka. A Replica is a Server
// without a store, whose batches package quorum replicates.
//
// # Structure
//
// The core is a state machine without I/O, clocks, locks or goroutines. The Server
// calls it under one lock and passes in the time. The core prepares a write against
// the pending state. The commit goroutine commits all prepared writes as one batch,
// and the core then applies each: it updates the tree, triggers watches and queues the
// reply. The goroutine that queued output sends as much as the socket accepts without
// blocking; the connection's poller or writer sends the rest.
//
// # Goroutines and connections
//
// The Server runs one goroutine each for commits, session expiry, container expiry and
// a snapshot in progress, and one poller per processor, which serves many connections
// (internal/sys/poll).
//
// A new connection has a goroutine that waits for its first frame. A plain TCP
// connection is then handed to a poller, which owns its descriptor, reads and handles
// its requests, and closes it. A connection instead gets a reader and a writer
// goroutine, which own its net.Conn, if it uses TLS, is in-process, reads its replies
// slowly or exceeds the limits on outstanding requests. It never returns to a poller.
// On platforms without a poller, every connection has these goroutines.
//
// Only the goroutine that set conn.sending may write to the connection, and while it
// is set the descriptor is neither closed nor removed from the poller. Close waits for
// all goroutines.
//
// # Invariants
//
//  1. Reads, events and replies expose committed state only. The writes of a
//     commit in progress are not visible.
//  2. A write is validated against all earlier writes, committed or not.
//  3. A session's replies follow the order of its requests: a read waits for
//     the session's earlier writes, even those from an earlier connection.
//  4. A write's watch events are queued before its reply and before any reply
//     that exposes the write.
//  5. Every write consumes a zxid, including failed writes and the creation and
//     close of a session. A restart begins a new epoch, so no zxid is reused
//     although failed writes are not committed.
//  6. No write is acknowledged before its commit is durable. If a commit
//     certainly wrote nothing, as on a full disk, its writes fail with
//     ErrSystemError and the next commit is attempted. After any other commit
//     failure, the affected connections are closed without a reply and all
//     later writes are rejected with ErrSystemError.
//  7. Records in the tree are immutable; a write creates new ones. A snapshot is
//     therefore consistent although it is taken incrementally.
//  8. One goroutine at a time sends on a connection, in queue order. Unsent
//     output is retried later, and a client that does not read blocks no other.
//  9. Sessions, with their ids and passwords, survive restarts and crashes. They
//     expire if no client reattaches within the timeout.
//  10. A connection is subject to the Rules of the server that its client dialed.
//
// # Locks
//
// Server.mu guards the core and the output buffers. It is never held during a commit
// or socket I/O. A poller's lock may be acquired while it is held, but not the
// reverse. fileStore.spare guards the preallocated log and is a leaf lock.
//
// # On disk
//
// Transaction logs and snapshots are in Options.Dir/version-2, in Apache ZooKeeper's
// formats; txnlog.go and snapfile.go show the layouts. The whole tree is held in
// memory.
//
// Only a torn write at the end of the newest log, which was never acknowledged, is
// truncated (tail.go). Any other invalid entry, a log that is missing before another,
// or the lack of a valid snapshot is ErrCorrupt, and no file is changed. If
// the newest snapshot is corrupt, recovery uses the previous one, whose logs are
// retained. filestore_test.go and recovery_test.go list the cases.
//
// # Snapshots
//
// A snapshot is taken in the background once the logs since the last one reach both 16 MiB
// and a quarter of its size. The last two snapshots are kept, with the logs since the older
// one.
package keeper
