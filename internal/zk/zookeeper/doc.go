// Package zookeeper is a ZooKeeper client, for Apache ZooKeeper 3.4 and later and for
// the embedded server.
//
// A Client owns one session and at most one connection, and reconnects when that is
// lost. It leaves policy to its callers: it never retries a write or starts a new
// session by itself, and knows nothing about Kafka's znodes. It writes no files.
//
// Invariants:
//
//  1. Calls are sent and completed in the order in which [Client.Go] accepted
//     them. The calls of one [Client.GoAll] are consecutive on one connection: if
//     one fails with a connection loss, so do all after it.
//  2. The event for a change is in [Client.Events] before any reply that exposes
//     the change is delivered. A call's watch is active when its reply is
//     delivered.
//  3. Watch events and session events arrive in the order in which they occurred.
//     None is dropped before Close, however slow the reader.
//  4. A connection loss fails every pending call, sent or not, with
//     jute.ErrConnectionLoss; whether the server executed it is unknown. A call
//     made while disconnected fails immediately with the same error and was not
//     executed. Only [Client.Retry] waits for the next connection.
//  5. One-shot watches are restored on reconnect, relative to the last zxid that
//     the client saw, so a change in between triggers them. Persistent watches
//     ([AddWatchOp]) are restored too, but miss changes in between. If the server
//     rejects the restore, the client drops the connection.
//  6. When the server reports that the session has expired, a StateExpired event
//     is queued, and then all pending and later calls fail with
//     jute.ErrSessionExpired. All watches are dropped. Nothing is sent until the
//     owner calls [Client.Renew], so no request of the old session reaches the
//     new one.
//  7. Canceling a call's context does not withdraw the call: its reply is
//     discarded, other replies keep their order, and its watch remains.
//  8. Apart from unread events and what callers hold, memory is bounded: Go blocks
//     while 4 MiB are unsent or 16,384 calls are pending. It blocks for at most
//     the read timeout, two thirds of the session timeout.
//  9. A malformed frame, reply or event, or a reply out of order, closes the
//     connection with one log line. No length from the wire causes an allocation
//     above MaxFrame.
//  10. With SASL, a connection carries no other request before the exchange is
//     complete.
//  11. [Client.GetManySmall] sends a multiRead only to a server that is known to have it.
//     The client asks for the server's version after each connect, on a connection
//     of its own. No call waits for the response.
//
// Paths are relative to the chroot.
//
// The one mutex, Client.mu, is never held during I/O. One goroutine connects and reads
// for the life of the client. For each connection, one writes and pings, and one may ask
// for the server's version. One forwards events while the reader of Events lags. All have
// exited when Close returns. No call starts a goroutine.
//
// # Connecting
//
// Names are resolved again for each attempt, and every address of a name is tried. An
// attempt gets the session timeout divided by the number of addresses, at most 10 s.
package zookeeper
