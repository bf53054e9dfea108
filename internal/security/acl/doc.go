// Package acl decides whether a principal may perform an operation on a
// resource, by the rules of Kafka's AclAuthorizer.
//
// It has no I/O, clock, lock or goroutine. A [Policy] is immutable; package
// authorizer builds one from ZooKeeper and replaces it on every change. The
// enumerations have the values of Kafka's wire protocol.
//
// Invariants:
//  1. A super user may do everything. For everyone else Deny beats Allow.
//  2. Only Allow implies other operations: Read, Write, Delete and Alter imply
//     Describe, and AlterConfigs implies DescribeConfigs.
//  3. Unreadable ACLs deny every operation on every resource that their pattern
//     covers, because they may have contained a Deny.
//  4. [Policy.Permitted] does not allocate, and its cost does not depend on the
//     number of resources or principals that have ACLs. At most, it grows with
//     the number of the subject's groups.
//  5. An entry for "Group:NAME" applies to each [Subject] with that group, as if
//     it named the subject's principal. No group makes a super user.
package acl
