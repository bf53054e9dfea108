// Package revocation ends the access of a user whose SCRAM password was changed or deleted. Kafka
// checks a password only at login, so open connections and delegation tokens would outlive it.
//
// A revocation is a child of [znode.Revocations] that names the user. Every broker watches them, so
// one that was paused or cut off applies what it missed when it reaches ZooKeeper again.
//
// Invariants:
//
//  1. A broker applies the stored passwords before it closes connections, so no client can log in
//     again with the old one.
//  2. A process applies each revocation once, and none from before its start. A later change of
//     the password therefore closes nothing.
//  3. Only tokens that are older than the revocation are deleted, by ZooKeeper's order and no clock.
//
// Service.serial is held across ZooKeeper calls. The package starts no goroutine.
package revocation
