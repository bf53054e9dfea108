// Package bank is an application by which tests judge a cluster. That each partition keeps its
// records does not show that an application can go on after a fault, so this one checks its own
// results.
//
//	b := bank.New(bank.Options{})
//	err := b.Create(ctx, primary)
//	run := b.Start(ctx, primary)
//	err = run.Await(5)
//	// inject a fault, and perhaps restore or fail over
//	run.Stop()
//	findings := b.Start(ctx, standby).Finish()
//	err = findings.Without(bank.Lost).Err()
//
// A feeder writes transfers, whose schema changes now and then. Each partition of that topic is a
// branch with its own accounts, and three jobs read it:
//
//   - The teller is exactly-once. In one transaction it writes a debit and a credit entry to
//     different partitions, the new balances to a compacted topic, and its offset. It aborts some
//     transactions on purpose, and rebuilds its balances from the topic when it starts. It then
//     commits nothing until it knows that it has read from current leaders (source.go).
//   - The notifier is at-least-once. It writes a receipt, and then commits its offset.
//   - The reviewer is a member of a share group. It writes a review, and then accepts the record.
//
// On request, each branch also has a two-phase sink that behaves like Flink's. It writes a statement,
// takes a checkpoint, and then commits. It cannot write a checkpointed transaction again, and repeats
// its commit at each restore. So an abort that the teller would make good loses the sink's records.
//
// The jobs retry, detect truncation and reset their offsets as the Java client does with
// auto.offset.reset=earliest. They send plain requests, because a client library holds mutexes
// while it waits, which stops the virtual time of testing/synctest.
//
// A [Bank] outlives its runs and clusters: it remembers what was acknowledged. Its methods and those
// of a [Run] belong to one goroutine, and it has one run at a time. A Run owns a goroutine for the
// feeder and for each job of each branch. The checker's decisions, in check.go, have no I/O.
package bank
