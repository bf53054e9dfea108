// Package gather decides when the logs of a busy directory let batches accumulate and fsync themselves.
//
// The redo file saves fsyncs, and writes each byte twice. Which of the two a disk minds shows only
// under load: one volume limits bytes, and another writes. So a directory whose commits run back
// to back tries gathering, and keeps to it while that does better.
//
// The decision is in rule.go, which has no clock, lock or I/O. A [Meter] feeds it. It runs on the
// goroutines that commit, and has none of its own. No outcome changes who fsyncs before an
// acknowledgement.
package gather
