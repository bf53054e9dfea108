// Package weblogin decides who gets into an HTTP server that is itself a client of the cluster,
// such as the web UI. A person either has the server's access token, and then acts with the
// server's own credentials, or logs in with a credential of their own, which only a broker judges.
// It imports no code of the broker.
//
// # Invariants
//
//  1. A [Login] counts as verified only after a broker has accepted it on a new connection.
//     Connections that are open outlive a changed password, and so prove nothing.
//  2. A rejected attempt keeps its place in the [Queues] for the whole delay, even if its sender
//     hangs up.
//  3. [Login.Verify] takes no place in the queues, so failed attempts never delay it.
//
// # State
//
// A Login and each of the Queues admit one caller at a time, across I/O. An [OnDemand] guards one
// client with its own lock, and owns an idle timer. The requests of a hedged check
// have a goroutine each, which ends with that check's client.
package weblogin
