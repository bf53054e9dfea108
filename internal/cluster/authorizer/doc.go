// Package authorizer keeps a broker's ACLs in step with ZooKeeper, changes them
// there, and logs denials. Package acl makes the decisions.
//
// It owns /kafka-acl and /kafka-acl-extended, and writes the notifications under
// /kafka-acl-changes and /kafka-acl-extended-changes, all in Kafka's formats. Its
// goroutines live within [Authorizer.Run].
//
// Authorizer.reading serializes each ZooKeeper read with the publication of its
// result. It is a channel because it is held across I/O. Deciding takes no lock.
//
// Invariants:
//  1. An Authorizer exists only after every ACL has been loaded.
//  2. An older read never replaces a newer one.
//  3. A change and its notification are one transaction, so no broker misses a
//     change when its writer crashes.
//  4. When Create or Delete returns, the policy includes its changes.
//  5. An unreadable znode is never rewritten. It denies access until it is
//     repaired or all ACLs of its pattern are deleted.
//  6. A name with a slash is stored with znode.ACLSlash, which no pattern of the
//     policy has. It is created only if every live broker reads it that way.
package authorizer
