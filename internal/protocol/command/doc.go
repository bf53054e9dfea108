// Package command carries the administrative requests that Kafka's protocol lacks. A command has
// a name, and JSON as its request and response. It travels in a tagged field of DescribeCluster,
// which Kafka ignores, so it needs no negotiation and no API key.
//
// The package with a command's name and types adds it to the table with [Define]. If clients send
// the command, that is a leaf package such as adminreq. The package that serves the command gives
// its broker a handler with [Handle]. Dispatch, authorization, the audit log and the reference follow
// from the table, which is written only while packages are initialized.
//
// Fields of a request can have these struct tags:
//
//	since:"2"         the version of the command that added the field, which must be omitzero or omitempty
//	audit:"secret"    the value never appears in the audit log
//	audit:"resource"  the value names what the command changes
//	audit:"-"         the value is no part of the change, and is left out
//
// Invariants:
//
//  1. Clients retry after a lost response, so a command is idempotent.
//  2. No broker ignores an option. A request travels as "name/2" if a field of version 2 is set,
//     and an earlier release takes that for an unknown command. A request that sets no such field
//     travels as version 1, which every release with the command serves.
//  3. A command that changes anything is rejected if it has an unknown field. A released field
//     is therefore never removed or renamed.
package command
