// Package notify posts the beginning and the end of each problem to a webhook, and requests a heartbeat URL.
//
// For each of the two URLs, the sender is the lowest broker that responds and has that URL. At each check it
// collects every broker's problems, counts them in a [ledger], and posts what the receiver does not know yet. So
// a retry needs no queue, and nothing needs a quorum. The other brokers copy the ledger, to take over from there.
//
//	decide.go    what to post; no I/O
//	merge.go     how two brokers' ledgers become one; no I/O
//	message.go   the body of a post
//	webhook.go   HTTP
//	peers.go     the command between brokers, and who sends
//	store.go     <first log dir>/.barnabas_notified, the ledger as JSON
//	notifier.go  the loop
//
// [Notifier.Run] owns the ledger and the two senders. It starts one goroutine, which writes the file. Notifier.mu
// guards what requests read, and is a leaf.
//
// Invariants:
//  1. No error, problem, response or file has any part of a URL, or of a receiver's response.
//  2. A problem counts as posted only after a response with a status of 2xx.
//  3. A loss stays in the ledger until it is posted.
//  4. A problem does not end while the broker that reported it is silent.
//  5. A missing or damaged file costs only a repeated message, and no check waits for its write.
//  6. Without a URL, a broker starts no goroutine and writes no file.
//  7. A posted problem leaves a ledger only when some broker has posted its end.
package notify
