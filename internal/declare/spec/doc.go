// Package spec reads and writes the YAML files that declare topics, configs, users, ACLs, quotas
// and schemas. It also reads Strimzi's KafkaTopic and KafkaUser.
//
// Invariants:
//
//  1. [Load] returns either all that the files declare or [Errors], each with its file and line.
//  2. No error, note or output of [Write] contains a password.
//  3. A scalar keeps its text. Only the number in a config or a quota is rewritten, as Kafka parses it
//     and without a unit.
//
// The package talks to no cluster, and has no lock or goroutine. A Spec is not changed after Load.
package spec
