// Package declare brings a cluster to what a [spec.Spec] declares, and describes a cluster as one.
// It is an ordinary client, so it works with Apache Kafka too. The apply and export commands, a
// starting broker and barnabastest all use it.
//
// [Apply] reads the state, turns it into steps with the pure function newPlan, has the brokers
// validate the steps, runs them, and reads the state again until it shows them.
//
// Invariants:
//
//  1. No step deletes a topic, a subject or a schema.
//  2. A step that can delete records or remap keys runs only if [Policy] allows it.
//  3. Nothing changes before every step has passed the checks that can be made in advance. Only teams
//     change earlier, because brokers can check steps against limits only once they have them.
//  4. The plan follows from the files and the cluster alone, and nothing else is stored. A run that
//     was interrupted is therefore completed by the next, except for what only follows another step:
//     a revocation, the replica counts of a new topic, and pruning the roles of a team's former prefix.
//  5. ACLs are removed only after all missing ones were added.
//  6. No step removes the credential of the [Caller], or its last ACL that allows Alter on the cluster.
//  7. After every step, a record that both the old and the new state keep is kept, and access that both
//     deny is denied. A plan whose steps have no such order is rejected.
//
// The package has no lock and starts no goroutine.
package declare
