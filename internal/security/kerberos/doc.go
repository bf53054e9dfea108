// Package kerberos implements both sides of the SASL mechanism GSSAPI (RFC 4752)
// from the options of Java's Krb5LoginModule and krb5.conf. gokrb5 does the
// cryptography and talks to the KDC.
//
// It negotiates no security layer, as Kafka and ZooKeeper do, and rejects session
// keys other than AES.
//
// # Goroutines and locks
//
// Each request for a ticket has a goroutine, which [Tickets] starts on demand and gokrb5's
// timeouts end, so nothing needs closing. Tickets.mu is a leaf.
//
// # Invariants
//
//  1. A client's name comes from its ticket, never from what the client wrote.
//  2. An authenticator is accepted once per [ReplayCache], whose size is bounded.
//  3. No key appears in an error.
//  4. A valid ticket is dropped only for its successor, and a KDC that hangs holds up its use for at most a second.
package kerberos
