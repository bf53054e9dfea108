// Package security authenticates connections as Kafka does: by TLS certificate,
// or by SASL with PLAIN, SCRAM (passwords and delegation tokens), GSSAPI or
// OAUTHBEARER. Package acl decides what the resulting principal may do.
//
// A [Manager] turns a broker's configuration into one [Listener] per listener,
// and holds the SCRAM [Credentials] and delegation [Tokens]. A [Session] is the
// SASL state of one connection: package server asks it whether a frame may be
// read, and package api passes it the content. [Client] is the other side, for
// commands and inter-broker connections. Loading a configuration never touches
// the network. The owner of a Manager runs [Manager.RefreshKeys], and package oauth
// renews tokens in a goroutine of its own.
//
// It rejects login modules, callback handlers and principal builders that are not
// Kafka's own, since it cannot run them.
//
// # Locks
//
// Manager.mu serializes updates and is held while files are read. Settings are
// immutable and swapped atomically. Credentials and Tokens each lock their
// own maps. A Session belongs to the goroutine that reads its connection.
//
// # Invariants
//
//  1. Only ApiVersions, SaslHandshake and SaslAuthenticate are admitted before a
//     session is authenticated, and nothing is after it has failed.
//  2. A session never changes its principal or mechanism, and ends when its OAuth
//     or delegation token expires, also if a delegation token is expired early.
//  3. No password, key or token appears in an error or a log line.
//  4. Passwords and proofs are compared in constant time.
//  5. An authentication takes a bounded number of messages, and keeps a bounded
//     amount of them.
//  6. Only a certificate gives [NodePrincipal].
//  7. No login completes with a password or token that was revoked after it began.
//  8. Groups come only from a signed token of the expected issuer and audience. They
//     belong to one authentication, and the next one replaces them.
//  9. An unsigned token, or one of any issuer or without an audience, is accepted only if a property
//     asks for that by name.
//  10. No OAuth token or Kerberos ticket gives the principal of a super user who has a SCRAM password,
//     unless the listener's own login with that mechanism has that principal.
package security
